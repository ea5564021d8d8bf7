{{- /* Takes (list $ MAY_CREATE_THE_AUTHORITY). If it may not, the pod waits until a lost authority is restored. */}}
{{- define "cairn.certificatesJob" -}}
{{- $ := first . -}}
ttlSecondsAfterFinished: 86400
template:
  {{- /* Each attempt is a new pod, and so sees an authority that the previous attempt has stored. */}}
  {{- include "cairn.jobPod" (list $ "certificates") | nindent 2 }}
    containers:
    - name: certificates
      {{- include "cairn.image" $ | nindent 6 }}
      command: [cairn-secrets, {{ $.Release.Name }}, /authority]
      securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: authority, mountPath: /authority, readOnly: true}, {name: tmp, mountPath: /tmp}]
    volumes:
    - {name: authority, secret: {secretName: {{ $.Release.Name }}-authority, optional: {{ last . }}, defaultMode: 0440}}
    - {name: tmp, emptyDir: {medium: Memory}}
{{- end }}

{{- if .Values.servers.enabled }}
# The Secrets do not belong to the release, so they stay after `helm uninstall`, like the servers' disks.
{{- $name := printf "%s-certificates" .Release.Name }}
{{- $masters := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-master" .Release.Name) }}
{{- $job := include "cairn.certificatesJob" (list $ (not ($masters.status).readyReplicas)) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" (list $ "certificates") | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" (list $ "certificates") | nindent 4 }}
rules:
- {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ .Release.Name }}-master], verbs: [get]}
- {apiGroups: [""], resources: [secrets], verbs: [create]}
- apiGroups: [""]
  resources: [secrets]
  resourceNames:
  {{- range list "master" "chunkserver" "client" "admin" }}
  - {{ $.Release.Name }}-{{ . }}
  {{- end }}
  verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" (list $ "certificates") | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}]
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ .Release.Revision }}-{{ sha256sum $job | trunc 6 }}  # a Job cannot be changed
  labels: {{- include "cairn.labels" (list $ "certificates") | nindent 4 }}
  annotations: {argocd.argoproj.io/hook: Sync}  # otherwise Argo CD misses the Job when it has expired
spec: {{- $job | nindent 2 }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" (list $ "certificates") | nindent 4 }}
spec:
  schedule: "17 3 1 * *"  # each month; certificates are valid for two years
  concurrencyPolicy: Replace  # a pod that never starts must not block later renewals
  jobTemplate:
    spec: {{- include "cairn.certificatesJob" (list $ false) | nindent 6 }}
{{- end }}
