# The node plugin binds volumes into pods. No data passes through it, so it can be replaced at any time.
{{- $parent := printf "/var/lib/cairn-csi/%s" .Values.driver }}
{{- $kubelet := trimSuffix "/" .Values.kubeletDirectory }}
{{- $sockets := printf "%s/plugins/%s" $kubelet .Values.driver }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-node
  labels: {{- include "cairn.labels" (list $ "node") | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "cairn.labels" (list $ "node") | nindent 6 }}
  template:
    metadata: {{- include "cairn.podMetadata" (list $ "node" .Values.mount) | nindent 6 }}
    spec:
      {{- include "cairn.placement" (list $ .Values.mount) | nindent 6 }}
      tolerations: {{ toJson .Values.mount.tolerations }}
      priorityClassName: {{ include "cairn.priorityClass" (list $ "node") | quote }}
      automountServiceAccountToken: false
      containers:
      - name: node
        {{- include "cairn.image" $ | nindent 8 }}
        command: [cairn-csi, --node=$(NODE), --driver={{ .Values.driver }}]
        args:
        - --mount={{ $parent }}/mnt
        - --directory={{ include "cairn.text" .Values.cluster.directory }}
        - --socket={{ $sockets }}/csi.sock
        - --register=/registry/{{ .Values.driver }}-reg.sock
        env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        resources: {requests: {cpu: 10m, memory: 32Mi}}
        securityContext: {privileged: true, runAsUser: 0}
        volumeMounts:
        - {name: parent, mountPath: {{ $parent }}, mountPropagation: HostToContainer}
        - {name: pods, mountPath: {{ $kubelet }}/pods, mountPropagation: Bidirectional}
        - {name: sockets, mountPath: {{ $sockets }}}
        - {name: registry, mountPath: /registry}
      volumes:
      - {name: parent, hostPath: {path: {{ $parent }}, type: DirectoryOrCreate}}
      - {name: pods, hostPath: {path: {{ $kubelet }}/pods, type: Directory}}
      - {name: sockets, hostPath: {path: {{ $sockets }}, type: DirectoryOrCreate}}
      - {name: registry, hostPath: {path: {{ $kubelet }}/plugins_registry, type: Directory}}
