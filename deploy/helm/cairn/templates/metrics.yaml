{{- $parts := ternary (list "master" "chunkserver") list .Values.servers.enabled }}
{{- with include "cairn.mountMetricsPort" $ }}
{{- $parts = append $parts "mount" }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-mount
  labels: {{- include "cairn.labels" (list $ "mount") | nindent 4 }}
spec:
  clusterIP: None
  selector: {{- include "cairn.labels" (list $ "mount") | nindent 4 }}
  ports: [{name: metrics, port: {{ . }}}]
{{- end }}
{{- $labels := merge (include "cairn.texts" (.Values.metrics).serviceMonitorLabels | fromJson) (include "cairn.labels" (list $ "metrics") | fromYaml) }}
{{- if (.Values.metrics).serviceMonitor }}
{{- if not $parts }}
{{- fail "metrics.serviceMonitor has nothing to scrape: set metrics.mounts=true" }}
{{- end }}
---
# Each Service's name becomes the label `job`, by which the alert rules tell clusters apart.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: cairn, app.kubernetes.io/instance: {{ quote .Release.Name }}}
    matchExpressions: [{key: app.kubernetes.io/component, operator: In, values: {{ toJson $parts }}}]
  endpoints:
  - port: metrics
    relabelings:
    - {action: replace, sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: node}
    - {action: replace, sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], targetLabel: cairn}
{{- end }}
{{- if (.Values.metrics).alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson $labels }}
spec: {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
