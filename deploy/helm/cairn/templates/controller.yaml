# The controller creates and deletes volumes through its own mount. Running pods do not depend on it.
{{- $name := printf "%s-controller" .Release.Name }}
{{- $global := printf "%s-controller" .Values.driver }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" (list $ "controller") | nindent 4 }}
---
# What the three sidecars need. cairn-csi itself does not use the API.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $global }}
  labels: {{- include "cairn.labels" (list $ "controller") | nindent 4 }}
rules:
- {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, update]}
- {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [patch]}
- {apiGroups: [""], resources: [events], verbs: [list, watch, create, update, patch]}
- {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
- {apiGroups: [storage.k8s.io], resources: [storageclasses, csinodes, volumeattributesclasses], verbs: [get, list, watch]}
- {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotclasses], verbs: [get, list, watch]}
- {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshots], verbs: [get, list, watch, update]}
- {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents], verbs: [get, list, watch, update, patch]}
- {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents/status], verbs: [update, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $global }}
  labels: {{- include "cairn.labels" (list $ "controller") | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $global }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" (list $ "controller") | nindent 4 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- include "cairn.labels" (list $ "controller") | nindent 6 }}
  template:
    metadata: {{- include "cairn.podMetadata" (list $ "controller" .Values.controller) | nindent 6 }}
    spec:
      {{- include "cairn.placement" (list $ .Values.controller) | nindent 6 }}
      {{- include "cairn.mountNetwork" $ | nindent 6 }}
      tolerations:  # by default, a pod stays on a lost node for five minutes
      - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 20}
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 20}
      {{- range .Values.controller.tolerations }}
      - {{ toJson . }}
      {{- end }}
      priorityClassName: {{ include "cairn.priorityClass" (list $ "controller") | quote }}
      serviceAccountName: {{ $name }}
      securityContext: {runAsUser: 0}
      containers:
      - name: driver
        {{- include "cairn.image" $ | nindent 8 }}
        command: [with-cairn, $(CAIRN_MASTERS), /mnt/cairn, cairn-csi, --controller, --driver={{ .Values.driver }}]
        args: [--mount=/mnt/cairn, --directory={{ include "cairn.text" .Values.cluster.directory }}, --socket=/csi/csi.sock]
        env:
        {{- include "cairn.clientEnvironment" $ | nindent 8 }}
        # Soft, because Kubernetes repeats a failed call, and shows its error.
        - {name: CAIRN_MOUNT_OPTIONS, value: "soft,nosuid,nodev,noatime,cache=128MiB,mount_timeout=600"}
        readinessProbe:
          exec: {command: [test, -S, /csi/csi.sock]}
          periodSeconds: 5
          timeoutSeconds: 10
        resources: {{ toJson .Values.controller.resources }}
        securityContext: {privileged: true}
        volumeMounts:
        - {name: socket, mountPath: /csi}
        - {name: tls, mountPath: /etc/cairn/tls, readOnly: true}
      {{- $sidecars := dict "provisioner" (list "--extra-create-metadata") "resizer" (list "--handle-volume-inuse-error=false") }}
      {{- if include "cairn.hasSnapshots" $ }}
      {{- $_ := set $sidecars "snapshotter" list }}
      {{- end }}
      {{- range $sidecar, $arguments := $sidecars }}
      - name: {{ $sidecar }}
        image: {{ get $.Values.controller (printf "%sImage" $sidecar) | quote }}
        args: {{ toJson (concat (list "--csi-address=/csi/csi.sock" "--timeout=90s") $arguments) }}
        resources: {requests: {cpu: 10m, memory: 32Mi}}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
          {{- with dig "sidecarSeLinuxType" "spc_t" $.Values.controller }}
          seLinuxOptions: {type: {{ quote . }}}  # SELinux keeps ordinary containers from the socket of a privileged one
          {{- end }}
        volumeMounts: [{name: socket, mountPath: /csi}]
      {{- end }}
      volumes:
      - {name: socket, emptyDir: {}}
      - {{ include "cairn.clientCertificate" $ | indent 8 | trim }}
