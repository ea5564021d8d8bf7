{{/*
`helm upgrade --reuse-values` leaves out the defaults of values that are newer than the installed chart. So the templates
read the values that 0.4.0 lacks with `dig`, and repeat their defaults.
*/}}

{{/* The labels of a part. Takes (list $ "PART"). */}}
{{- define "cairn.labels" -}}
app.kubernetes.io/name: cairn
app.kubernetes.io/instance: {{ (first .).Release.Name }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* The metadata of a part's pods. Takes (list $ "PART" VALUES_OF_THE_PART). */}}
{{- define "cairn.podMetadata" -}}
{{- $part := index . 1 }}
{{- $defaults := ternary (dict "kubectl.kubernetes.io/default-container" "driver") dict (eq $part "controller") }}
{{- $annotations := merge (include "cairn.texts" (last .).podAnnotations | fromJson) $defaults -}}
labels: {{- include "cairn.labels" (list (first .) $part) | nindent 2 }}
{{- with $annotations }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* A value as text. Helm reads all numbers as floats, and would print large ones with an exponent. */}}
{{- define "cairn.text" -}}
{{- if kindIs "slice" . }}
{{- range $index, $element := . }}{{ if $index }},{{ end }}{{ include "cairn.text" $element }}{{ end }}
{{- else if and (kindIs "float64" .) (eq (floor .) (float64 .)) }}
{{- int64 . }}
{{- else }}
{{- . }}
{{- end }}
{{- end }}

{{/* A map with its values as text, in JSON. As usual in Helm, null removes a key. */}}
{{- define "cairn.texts" -}}
{{- $texts := dict }}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $texts $key (include "cairn.text" $value) }}{{ end }}
{{- end }}
{{- toJson $texts }}
{{- end }}

{{/* Takes (list $ "KEY_OF_PRIORITY_CLASSES"). */}}
{{- define "cairn.priorityClass" -}}
{{- $ := first . }}
{{- $defaults := dict "mount" "" "node" "system-node-critical" "controller" "system-cluster-critical" "servers" "system-cluster-critical" }}
{{- $name := dig (last .) (get $defaults (last .)) ($.Values.priorityClasses | default dict) }}
{{- $name | default (ternary (printf "%s-mount" (lower $.Values.driver)) "" (eq (last .) "mount")) }}
{{- end }}

{{- define "cairn.image" -}}
image: {{ required "set image to the Cairn image in your registry (docs/kubernetes.md)" .Values.image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
{{- end }}

{{/* Where a part runs. Takes (list $ VALUES_OF_THE_PART). */}}
{{- define "cairn.placement" -}}
imagePullSecrets: {{ toJson (first .).Values.imagePullSecrets }}
{{- $labels := include "cairn.texts" (last .).nodeSelector | fromJson }}
nodeSelector: {{ toJson (set $labels "kubernetes.io/os" "linux") }}
enableServiceLinks: false
{{- end }}

{{/* The domain of the pods of a StatefulSet. Takes (list $ "ROLE"). */}}
{{- define "cairn.domain" -}}
{{- $ := first . }}
{{- printf "%s-%s.%s.svc.%s" $.Release.Name (last .) $.Release.Namespace ($.Values.clusterDomain | default "cluster.local") }}
{{- end }}

{{- define "cairn.masters" -}}
{{- if and .Values.servers.enabled .Values.cluster.masters }}
{{- fail "set either cluster.masters or servers.enabled" }}
{{- else if .Values.servers.enabled }}
{{- $all := list }}
{{- range until (int .Values.servers.masters.replicas) }}
{{- $all = append $all (printf "%s-master-%d.%s:9400" $.Release.Name . (include "cairn.domain" (list $ "master"))) }}
{{- end }}
{{- join "," $all }}
{{- else }}
{{- required "set cluster.masters to the addresses of an existing cluster, or servers.enabled=true" .Values.cluster.masters | join "," }}
{{- end }}
{{- end }}

{{/* The volume with a client's certificate. It is empty without TLS. */}}
{{- define "cairn.clientCertificate" -}}
name: tls
{{- if .Values.servers.enabled }}
secret: {secretName: {{ .Release.Name }}-client, defaultMode: 0440}
{{- else if .Values.cluster.tls }}
secret:
  secretName: {{ required "set cluster.secret to the Secret with a client's certificate, or cluster.tls=false" .Values.cluster.secret }}
  defaultMode: 0440
{{- else }}
emptyDir: {}
{{- end }}
{{- end }}

{{/* For mounts, and for commands that an administrator runs in their containers. */}}
{{- define "cairn.clientEnvironment" -}}
- {name: CAIRN_MASTERS, value: {{ include "cairn.masters" . | quote }}}
- {name: CAIRN_TLS, value: {{ ternary "on" "off" (or .Values.servers.enabled .Values.cluster.tls) | quote }}}
- {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
{{- end }}

{{- define "cairn.mountNetwork" -}}
hostNetwork: {{ .Values.mount.hostNetwork }}
dnsPolicy: {{ ternary "ClusterFirstWithHostNet" "ClusterFirst" .Values.mount.hostNetwork }}
{{- end }}

{{- define "cairn.hasSnapshots" -}}
{{- if .Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1" }}yes{{ end }}
{{- end }}

{{/* Empty unless mounts serve their metrics. */}}
{{- define "cairn.mountMetricsPort" -}}
{{- if (.Values.metrics).mounts }}{{ .Values.metrics.mountPort | default 9421 }}{{ end }}
{{- end }}

{{/* The pod of a job, without its containers and volumes. Takes (list $ "PART"); its account has the part's name. */}}
{{- define "cairn.jobPod" -}}
{{- $ := first . -}}
metadata: {{- include "cairn.podMetadata" (list $ (last .) $.Values.controller) | nindent 2 }}
spec:
  {{- include "cairn.placement" (list $ $.Values.controller) | nindent 2 }}
  tolerations: {{ toJson $.Values.controller.tolerations }}
  serviceAccountName: {{ $.Release.Name }}-{{ last . }}
  restartPolicy: Never
  securityContext: {runAsUser: 9400, runAsGroup: 9400, fsGroup: 9400}
{{- end }}
