apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: {{ .Values.driver }}
  labels: {{- include "cairn.labels" (list $ "driver") | nindent 4 }}
spec:
  attachRequired: false
  fsGroupPolicy: File  # the node plugin applies the group itself
  volumeLifecycleModes: [Persistent]
{{- with .Values.storageClass }}
{{- if .create }}
{{- if and $.Values.servers.enabled (or (eq $.Values.servers.storageClass .name) (and (eq (toString .default) "true") (not $.Values.servers.storageClass))) }}
{{- fail "the servers cannot store their data on Cairn itself: set servers.storageClass to another class" }}
{{- end }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ .name }}
  labels: {{- include "cairn.labels" (list $ "driver") | nindent 4 }}
  annotations: {storageclass.kubernetes.io/is-default-class: {{ .default | quote }}}
provisioner: {{ $.Values.driver }}
allowVolumeExpansion: true
reclaimPolicy: {{ .reclaimPolicy }}
parameters:
  {{- range $key, $value := include "cairn.texts" .parameters | fromJson }}
  {{ $key }}: {{ quote $value }}
  {{- end }}
{{- if include "cairn.hasSnapshots" $ }}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: {{ .name }}
  labels: {{- include "cairn.labels" (list $ "driver") | nindent 4 }}
driver: {{ $.Values.driver }}
deletionPolicy: Delete
{{- end }}
{{- end }}
{{- end }}
