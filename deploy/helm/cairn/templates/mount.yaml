# The mount of each node, and the hold that keeps it while the mount's pod is replaced (docs/mount.md). The hold may
# have to serve the mount, so both pods have the same rights and volumes.
{{- $parent := printf "/var/lib/cairn-csi/%s" .Values.driver }}
{{- $cache := .Values.mount.cacheDirectory }}
{{- $class := .Values.storageClass | default dict }}
{{- $hard := or .Values.mount.hard (and $class.create (eq (toString ($class.parameters).hard) "true")) }}
{{- range splitList "," (.Values.mount.options | default "") }}
{{- if and (hasPrefix "host=" .) (not (contains "$(NODE)" .)) }}
{{- fail "with one host name, all nodes could write to a ReadWriteOnce volume: use host=$(NODE).SUFFIX in mount.options" }}
{{- else if and (hasPrefix "subdir=" .) ($.Values.storageClass).create }}
{{- fail "with subdir in mount.options, the nodes would not find the controller's volumes: use cluster.directory instead, or storageClass.create=false" }}
{{- end }}
{{- end }}
{{- range $part := list "mount" "hold" }}
{{- $zoned := and $.Values.zones (eq $part "mount") }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $.Release.Name }}-{{ $part }}
  labels: {{- include "cairn.labels" (list $ $part) | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "cairn.labels" (list $ $part) | nindent 6 }}
  {{- if eq $part "mount" }}
  updateStrategy:  # the new pod takes the mount over before the old one stops
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  {{- end }}
  template:
    metadata: {{- include "cairn.podMetadata" (list $ $part $.Values.mount) | nindent 6 }}
    spec:
      {{- include "cairn.placement" (list $ $.Values.mount) | nindent 6 }}
      {{- include "cairn.mountNetwork" $ | nindent 6 }}
      tolerations: {{ toJson $.Values.mount.tolerations }}
      priorityClassName: {{ include "cairn.priorityClass" (list $ (ternary "mount" "node" (eq $part "mount"))) | quote }}
      automountServiceAccountToken: false
      hostPID: true  # the kernel names callers by their process ids, also to later pods
      terminationGracePeriodSeconds: {{ add $.Values.mount.staySeconds 300 }}
      {{- if $zoned }}
      {{- include "cairn.zoneLookup" (list $ "--optional") | nindent 6 }}
      {{- end }}
      containers:
      - name: {{ $part }}
        {{- include "cairn.image" $ | nindent 8 }}
        {{- if eq $part "mount" }}
        # The kubelet gives this protection from the OOM killer only to the class system-node-critical.
        {{- /* The domain is not an option, because the hold's program may be too old to know that. */}}
        {{- $domain := "read -r CAIRN_MOUNT_DOMAIN </run/cairn-zone/domain; export CAIRN_MOUNT_DOMAIN; " }}
        command: [sh, -c, 'echo -997 >/proc/self/oom_score_adj; {{ if $zoned }}{{ $domain }}{{ end }}exec cairn mount "$@"', sh]
        args:
        - $(CAIRN_MASTERS)
        - {{ $parent }}/mnt
        - --foreground
        - --mkdir
        - --hold=/run/cairn-hold/socket
        - --stay={{ $.Values.mount.staySeconds }}
        - -onoadmin,nosuid,nodev,host=$(NODE),mount_timeout=600{{ if $cache }},cache_dir=/var/cache/cairn{{ end }}
        - {{ printf "-o,%s" ($.Values.mount.options | default "") | quote }}
        readinessProbe:
          exec: {command: [sh, -c, "test -e /run/cairn/mounts/*.mount"]}
          periodSeconds: 2
          timeoutSeconds: 10
        resources: {{ toJson $.Values.mount.resources }}
        {{- else }}
        command: [cairn, hold, /run/cairn-hold/socket, --standby, --stay={{ $.Values.mount.staySeconds }}]
        resources: {requests: {cpu: 10m, memory: 32Mi}}
        {{- end }}
        env: {{- include "cairn.clientEnvironment" $ | nindent 8 }}
        {{- if or $hard (kindIs "bool" $.Values.mount.hard) }}
        - {name: CAIRN_MOUNT_HARD, value: "{{ if $hard }}1{{ else }}0{{ end }}"}
        {{- end }}
        {{- with and (eq $part "mount") (include "cairn.mountMetricsPort" $) }}
        # Not listed under `ports`: with hostNetwork, the new pod could then not start beside the old one.
        - {name: CAIRN_MOUNT_HTTP, value: "{{ ternary "[::]" "0.0.0.0" $.Values.servers.ipv6 }}:{{ . }}"}
        {{- end }}
        securityContext: {privileged: true, runAsUser: 0}
        volumeMounts:
        - {name: hold, mountPath: /run/cairn-hold}
        - {name: parent, mountPath: {{ $parent }}, mountPropagation: Bidirectional}
        - {name: tls, mountPath: /etc/cairn/tls, readOnly: true}
        {{- if $cache }}
        - {name: cache, mountPath: /var/cache/cairn}
        {{- end }}
        {{- if $zoned }}
        - {name: zone, mountPath: /run/cairn-zone, readOnly: true}
        {{- end }}
      volumes:
      {{- if $zoned }}
      {{- include "cairn.zoneVolumes" $ | nindent 6 }}
      {{- end }}
      - {name: hold, hostPath: {path: /run/cairn-csi/{{ $.Values.driver }}, type: DirectoryOrCreate}}
      - {name: parent, hostPath: {path: {{ $parent }}, type: DirectoryOrCreate}}
      - {{ include "cairn.clientCertificate" $ | indent 8 | trim }}
      {{- if $cache }}
      - {name: cache, hostPath: {path: {{ $cache | quote }}, type: DirectoryOrCreate}}
      {{- end }}
{{- end }}
