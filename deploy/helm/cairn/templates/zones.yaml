{{- /*
With `zones`, the domain of chunkservers and mounts is ZONE/NODE. A pod cannot see its node's labels, so an init container
asks the API server. Only that container gets a token.
*/}}

{{- /* The account and the init container of a pod. Takes (list $ "ARGUMENT_OF_CAIRN_ZONE"). */}}
{{- define "cairn.zoneLookup" -}}
serviceAccountName: {{ (first .).Release.Name }}-zone
initContainers:
- name: zone
  {{- include "cairn.image" (first .) | nindent 2 }}
  command: [cairn-zone, {{ last . }}, $(NODE), /run/cairn-zone/domain]
  env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
  resources: {requests: {cpu: 10m, memory: 16Mi}}
  securityContext: {runAsUser: 9400, allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
  volumeMounts:
  - {name: zone, mountPath: /run/cairn-zone}
  - {name: zone-token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
{{- end }}

{{- define "cairn.zoneVolumes" -}}
- {name: zone, emptyDir: {}}
- name: zone-token
  projected:
    sources:
    - serviceAccountToken: {path: token}
    - configMap: {name: kube-root-ca.crt}
{{- end }}

# Always exists, because Kubernetes keeps the account of a pod template when `zones` is turned off.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}-zone
  labels: {{- include "cairn.labels" (list $ "zone") | nindent 4 }}
{{- if .Values.zones }}
  annotations: {helm.sh/resource-policy: keep}  # likewise, for a rollback to a chart without zones
{{- $role := printf "%s-zone" (lower .Values.driver) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{- include "cairn.labels" (list $ "zone") | nindent 4 }}
rules:
- {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels: {{- include "cairn.labels" (list $ "zone") | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role }}}
subjects: [{kind: ServiceAccount, name: {{ .Release.Name }}-zone, namespace: {{ quote .Release.Namespace }}}]
{{- end }}
