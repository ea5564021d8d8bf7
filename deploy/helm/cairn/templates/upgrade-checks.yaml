{{- /*
Refuses upgrades that would cut off volumes, stop more servers than the cluster survives, or never finish.
upgrade-policy.yaml has the same rules for tools in which `lookup` finds nothing.
*/}}
{{- define "cairn.refusal.fewer" }}this would stop {{ . }}s for good: {{ eq . "master" | ternary "remove them from the cluster first" "drain them until 'cairn status' says emptied" }}, then set servers.force=true{{ end }}
{{- define "cairn.refusal.unready" }}a {{ . }} is not ready, and this could stop a second one: wait, or set servers.force=true{{ end }}
{{- /* Takes (list $ "ROLE"). */}}
{{- define "cairn.refusal.stuck" }}
{{- $release := (first .).Release -}}
no {{ last . }} is ready, so Kubernetes would replace one pod and wait for it forever. If this upgrade is the remedy, run
{{- printf " 'kubectl -n %s delete statefulset %s-master %s-chunkserver'" $release.Namespace $release.Name $release.Name -}}
, which stops all servers and keeps their disks. Then repeat the upgrade
{{- end }}

{{- with lookup "apps/v1" "DaemonSet" .Release.Namespace (printf "%s-node" .Release.Name) }}
{{- $node := first .spec.template.spec.containers }}
{{- $wanted := list (printf "--driver=%s" $.Values.driver) (printf "--directory=%s" (include "cairn.text" $.Values.cluster.directory)) }}
{{- range concat $node.command $node.args }}
{{- if and (regexMatch "^--(driver|directory)=" .) (not (has . $wanted)) }}
{{- fail (printf "the existing volumes need %s: do not change driver or cluster.directory" .) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $role := list "master" "chunkserver" }}
{{- $old := lookup "apps/v1" "StatefulSet" $.Release.Namespace (printf "%s-%s" $.Release.Name $role) }}
{{- if and $old (not $.Values.servers.force) }}
{{- $replicas := ternary (get $.Values.servers (printf "%ss" $role)).replicas 0 $.Values.servers.enabled }}
{{- if lt (int $replicas) (int $old.spec.replicas) }}
{{- fail (include "cairn.refusal.fewer" $role) }}
{{- else if and (gt (int $old.spec.replicas) 1) (not $old.status.readyReplicas) }}
{{- fail (include "cairn.refusal.stuck" (list $ $role)) }}
{{- else if and (gt (int $old.spec.replicas) 1) (lt (int $old.status.readyReplicas) (int $old.spec.replicas)) }}
{{- fail (include "cairn.refusal.unready" $role) }}
{{- end }}
{{- end }}
{{- end }}
