{{- /* One argument for each setting. Takes (list "PREFIX" SETTINGS). */}}
{{- define "cairn.settings" }}
{{- $prefix := first . }}
{{- range $key, $value := last . }}
{{- if kindIs "map" $value }}
{{- include "cairn.settings" (list (printf "%s%s." $prefix $key) $value) }}
{{- else if not (kindIs "invalid" $value) }}
- {{ printf "--set=%s%s=%s" $prefix $key (include "cairn.text" $value) | quote }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Cairn's class can become the default one after the installation. Takes (list $ "DIRECTORY_OF_THE_SERVER"). */}}
{{- define "cairn.checkDisk" -}}
if [ ! -e {{ last . }} ] && grep -q '\.{{ include "cairn.domain" (list (first .) "master") }}.* /data fuse[a-z]*\.cairn ' /proc/mounts; then
  echo "This server's disk is a volume of its own cluster. Upgrade with another servers.storageClass, and then delete this pod and its PVC."
  exit 1
fi
{{- end }}

{{- if .Values.servers.enabled }}
{{- range $role, $port := dict "master" 9400 "chunkserver" 9410 }}
{{- $name := printf "%s-%s" $.Release.Name $role }}
{{- $values := get $.Values.servers (printf "%ss" $role) }}
{{- $zoned := and $.Values.zones (eq $role "chunkserver") }}
---
# Gives each server a name that outlasts its address. Servers must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" (list $ $role) | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "cairn.labels" (list $ $role) | nindent 4 }}
  ports: [{name: cairn, port: {{ $port }}}, {name: metrics, port: {{ add1 $port }}}]
---
# A server is ready only when it has caught up, so the next one waits until then.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" (list $ $role) | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "cairn.labels" (list $ $role) | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" (list $ $role) | nindent 4 }}
  annotations: {cairn/force: "{{ not (not $.Values.servers.force) }}"}  # for upgrade-policy.yaml
spec:
  serviceName: {{ $name }}
  replicas: {{ $values.replicas }}
  podManagementPolicy: Parallel  # no master is ready until most of them run
  selector:
    matchLabels: {{- include "cairn.labels" (list $ $role) | nindent 6 }}
  template:
    metadata: {{- include "cairn.podMetadata" (list $ $role $values) | nindent 6 }}
    spec:
      {{- include "cairn.placement" (list $ $values) | nindent 6 }}
      tolerations: {{ toJson $values.tolerations }}
      priorityClassName: {{ include "cairn.priorityClass" (list $ "servers") | quote }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 120
      {{- if $zoned }}
      {{- include "cairn.zoneLookup" (list $ "--required") | nindent 6 }}
      {{- end }}
      {{- if $.Values.zones }}
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway  # an existing server must stay with its disk
        labelSelector:
          matchLabels: {{- include "cairn.labels" (list $ $role) | nindent 12 }}
      {{- end }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {{- include "cairn.labels" (list $ $role) | nindent 16 }}
      securityContext: {runAsUser: 9400, runAsGroup: 9400, fsGroup: 9400, fsGroupChangePolicy: OnRootMismatch}
      containers:
      - name: {{ $role }}
        {{- include "cairn.image" $ | nindent 8 }}
        {{- if eq $role "master" }}
        command:
        - sh
        - -c
        - |
          {{- include "cairn.checkDisk" (list $ "/data/master") | nindent 10 }}
          [ -n "$RECOVERY" ] || exec cairn-master "$@"
          echo "This master does not start, because the ConfigMap {{ $.Release.Name }}-recovery exists."
          trap exit TERM
          sleep infinity & wait
        - sh
        args:
        - --set=master.folder=/data/master
        - --set=master.group={{ include "cairn.masters" $ }}
        {{- if eq (int $.Values.servers.chunkservers.replicas) 1 }}
        - --set=cluster.default_min_copies=1  # otherwise fsync would wait for a second chunkserver
        {{- end }}
        {{- else }}
        command:
        - sh
        - -c
        - |
          {{- include "cairn.checkDisk" (list $ "/data/chunks") | nindent 10 }}
          {{- if $zoned }}
          read -r domain </run/cairn-zone/domain && set -- "--set=chunkserver.domain=$domain" "$@" || exit
          {{- end }}
          mkdir -p /data/chunks && exec cairn-chunkserver "$@"
        - sh
        args:
        - --set=store.directories=/data/chunks
        - --set=chunkserver.masters={{ include "cairn.masters" $ }}
        {{- if not $zoned }}
        - --set=chunkserver.domain=$(NODE)
        {{- end }}
        {{- end }}
        - --set={{ $role }}.listen=$(ANY):{{ $port }}
        - --set={{ $role }}.http=$(ANY):{{ add1 $port }}
        - --set={{ $role }}.advertise=$(POD).{{ include "cairn.domain" (list $ $role) }}:{{ $port }}
        - --set=tls.mode=on
        {{- include "cairn.settings" (list "" $values.settings) | trim | nindent 8 }}
        env:
        - {name: ANY, value: {{ ternary "[::]" "0.0.0.0" $.Values.servers.ipv6 | quote }}}
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        {{- if eq $role "master" }}
        # See docs/kubernetes-servers.md, "Recover from lost masters".
        - {name: RECOVERY, valueFrom: {configMapKeyRef: {name: {{ $.Release.Name }}-recovery, key: masters, optional: true}}}
        # For an administrator's commands.
        - {name: CAIRN_MASTERS, value: {{ include "cairn.masters" $ | quote }}}
        - {name: CAIRN_TLS_DIR, value: /etc/cairn/admin}
        - {name: TMPDIR, value: /data}
        {{- end }}
        ports: [{name: cairn, containerPort: {{ $port }}}, {name: metrics, containerPort: {{ add1 $port }}}]
        readinessProbe:
          httpGet: {path: /ready, port: metrics}
          periodSeconds: 2
          timeoutSeconds: 3
        resources: {{ toJson $values.resources }}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: tls, mountPath: /etc/cairn/tls, readOnly: true}
        {{- if eq $role "master" }}
        - {name: admin, mountPath: /etc/cairn/admin, readOnly: true}
        {{- else if $zoned }}
        - {name: zone, mountPath: /run/cairn-zone, readOnly: true}
        {{- end }}
      volumes:
      {{- if $zoned }}
      {{- include "cairn.zoneVolumes" $ | nindent 6 }}
      {{- end }}
      {{- if eq $role "master" }}
      - {name: admin, secret: {secretName: {{ $.Release.Name }}-admin, defaultMode: 0440}}
      {{- end }}
      - {name: tls, secret: {secretName: {{ $name }}, defaultMode: 0440}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      {{- with $.Values.servers.storageClass }}
      storageClassName: {{ . }}
      {{- end }}
      resources: {requests: {storage: {{ $values.size }}}}
{{- end }}
{{- end }}
