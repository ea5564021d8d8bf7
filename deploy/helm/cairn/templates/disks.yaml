{{- /* The bytes of a quantity such as 100Gi. */}}
{{- define "cairn.bytes" -}}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 }}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
{{- mulf (toString . | trimSuffix $unit) (get $units $unit) | int64 }}
{{- end }}

{{- /*
Compares the servers' disks with the values. Returns JSON:
  sets   the StatefulSets whose claim template differs
  grown  {CLAIM: SIZE} for the disks that will grow
  kept   a sentence for each disk that will differ from the values
*/}}
{{- define "cairn.diskChanges" -}}
{{- $sets := list }}{{ $grown := dict }}{{ $kept := list }}
{{- $class := .Values.servers.storageClass | default "" }}
{{- range $role := ternary (list "master" "chunkserver") list .Values.servers.enabled }}
{{- $name := printf "%s-%s" $.Release.Name $role }}
{{- $values := get $.Values.servers (printf "%ss" $role) }}
{{- $wanted := include "cairn.bytes" $values.size | int64 }}
{{- with lookup "apps/v1" "StatefulSet" $.Release.Namespace $name }}
{{- $old := (first .spec.volumeClaimTemplates).spec }}
{{- if or (ne $wanted (include "cairn.bytes" $old.resources.requests.storage | int64)) (ne $class ($old.storageClassName | default "")) }}
{{- $sets = append $sets $name }}
{{- end }}
{{- end }}
{{- range until (int $values.replicas) }}
{{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .) }}
{{- $size := .spec.resources.requests.storage }}
{{- $bytes := include "cairn.bytes" $size | int64 }}
{{- $own := .spec.storageClassName | default "" }}
{{- $expands := and $own (eq .status.phase "Bound") (lookup "storage.k8s.io/v1" "StorageClass" "" $own).allowVolumeExpansion }}
{{- if and (lt $bytes $wanted) $expands }}
{{- $_ := set $grown .metadata.name (include "cairn.text" $values.size) }}
{{- else if ne $bytes $wanted }}
{{- $kept = append $kept (printf "The disk %s cannot be resized, and keeps its %s until you replace it." .metadata.name $size) }}
{{- end }}
{{- if and $class (ne $class $own) }}
{{- $kept = append $kept (printf "The disk %s keeps its class %q until you replace it." .metadata.name $own) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson (dict "sets" $sets "grown" $grown "kept" $kept) }}
{{- end }}

{{- define "cairn.diskHook" -}}
name: {{ .Release.Name }}-disks
labels: {{- include "cairn.labels" (list $ "disks") | nindent 2 }}
annotations:
  helm.sh/hook: pre-upgrade
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{- $changes := include "cairn.diskChanges" $ | fromJson }}
{{- if or $changes.sets $changes.grown }}
# Kubernetes cannot change the claim template of a StatefulSet. So this job expands the disks, and deletes the StatefulSet
# without its pods. The upgrade then creates it again, and it adopts them.
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "cairn.diskHook" $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "cairn.diskHook" $ | nindent 2 }}
rules:
{{- with $changes.grown }}
- {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: {{ keys . | sortAlpha | toJson }}, verbs: [patch]}
{{- end }}
{{- with $changes.sets }}
- {apiGroups: [apps], resources: [statefulsets], resourceNames: {{ toJson . }}, verbs: [get, delete]}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "cairn.diskHook" $ | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-disks}
subjects: [{kind: ServiceAccount, name: {{ .Release.Name }}-disks, namespace: {{ quote .Release.Namespace }}}]
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "cairn.diskHook" $ | nindent 2 }}
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 270  # Helm waits for 5 minutes. After that, nothing would create the StatefulSet again
  template:
    {{- include "cairn.jobPod" (list $ "disks") | nindent 4 }}
      containers:
      - name: disks
        {{- include "cairn.image" $ | nindent 8 }}
        command: [sh, -c, {{ .Files.Get "files/change-disks.sh" | toJson }}, change-disks]
        args:
        {{- range $claim, $size := $changes.grown }}
        - {{ $claim }}={{ $size }}
        {{- end }}
        {{- range $changes.sets }}
        - {{ . }}
        {{- end }}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}
