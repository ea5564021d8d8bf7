{{- /* Refuses upgrades that would cut off volumes, or stop more servers than the cluster survives. */}}
{{- with lookup "apps/v1" "DaemonSet" .Release.Namespace (printf "%s-node" .Release.Name) }}
{{- $node := first .spec.template.spec.containers }}
{{- $wanted := list (printf "--driver=%s" $.Values.driver) (printf "--directory=%s" $.Values.cluster.directory) }}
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
{{- fail (printf "this would stop %ss for good: remove them from the cluster first, then set servers.force=true" $role) }}
{{- else if lt (int $old.status.readyReplicas) (int $old.spec.replicas) }}
{{- fail (printf "a %s is not ready, and this could stop a second one: wait, or set servers.force=true" $role) }}
{{- end }}
{{- end }}
{{- end }}
