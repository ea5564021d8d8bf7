# Alert rules for Prometheus. docs/monitoring.md explains what to do about each.
#
# A cluster is identified by the labels "cluster", "namespace" and "job" of its masters; any of them may be missing.
# Every rule aggregates by exactly these. So one cluster cannot hide the trouble of another, and the labels of a single
# master ("instance", "pod", "node") do not reach the alert.
#
# Only the leading master exports cairn_cluster_... After an election, its series end and new ones begin. The last
# value within two minutes bridges the gap, so that the time of an alert ("for") continues.
groups:
  - name: cairn
    rules:
      - alert: CairnNoLeader
        # The clusters that have masters, except those with a leader. Masters that do not answer count too: targets
        # that were masters within a day, masters whose target has disappeared (deleted pods), and jobs named for them.
        # The Helm chart sets the label "cairn", because its jobs are named after the release.
        expr: >-
          count by (cluster, namespace, job) (
            (up and on (job, instance) last_over_time(cairn_master_leading[1d]))
            or (last_over_time(cairn_master_leading[1d]) unless on (instance) up)
            or up{job=~"cairn.*master.*"} == 0 or up{cairn="master"} == 0
          ) unless on (cluster, namespace, job) cairn_master_leading == 1
          or absent_over_time(cairn_master_leading[1d])
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No master leads, so nothing can be opened or changed
      - alert: CairnClustersShareLabels
        expr: sum by (cluster, namespace, job) (cairn_master_leading) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} clusters have the same labels, and hide each other's alerts; give each a label 'cluster'"
      - alert: CairnMasterStalled
        expr: >-
          count by (cluster, namespace, job) (cairn_master_advancing == 0)
          and on (cluster, namespace, job) cairn_master_leading == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} masters run, but do not keep up with the log, so they do not count toward the majority"
      - alert: CairnDataLost
        expr: max by (cluster, namespace, job) (last_over_time(cairn_cluster_chunks_reachable{health="lost"}[2m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} chunks have no copy that can be reached"
      - alert: CairnSingleCopies
        expr: max by (cluster, namespace, job) (last_over_time(cairn_cluster_chunks_reachable{health="single_copy"}[2m])) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} chunks have had a single copy that can be reached for a quarter of an hour"
      - alert: CairnUnderGoal
        expr: max by (cluster, namespace, job) (last_over_time(cairn_cluster_chunks_reachable{health="under_goal"}[2m])) > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} chunks have had too few copies for hours"
      - alert: CairnDataMisplaced
        expr: max by (cluster, namespace, job) (last_over_time(cairn_cluster_below_goal_bytes{reason="misplaced"}[2m])) > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize1024 }}B survive fewer losses than their goal asks for; see 'cairn status'"
      - alert: CairnSurvivalUnknown
        expr: max by (cluster, namespace, job) (last_over_time(cairn_cluster_survival_known[2m])) == 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: The leader has not known for hours which losses the data survives
      - alert: CairnChunkserverSilent
        expr: max by (cluster, namespace, job) (last_over_time(cairn_cluster_chunkservers{state="silent"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} chunkservers have not been heard of for minutes"
      - alert: CairnDiskFailed
        expr: max by (cluster, namespace, job) (last_over_time(cairn_cluster_disks_failed[2m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} data directories of chunkservers are left out"
      - alert: CairnNearlyFull
        expr: >-
          max by (cluster, namespace, job) (last_over_time(cairn_cluster_space_free_bytes[2m]))
          / max by (cluster, namespace, job) (last_over_time(cairn_cluster_space_total_bytes[2m])) < 0.1
          or max by (cluster, namespace, job) (last_over_time(cairn_cluster_full_in_seconds[2m])) < 7 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The chunkservers are nearly full, or will be within a week
      - alert: CairnCodingBlocked
        expr: max by (cluster, namespace, job) (last_over_time(cairn_cluster_coding_blocked[2m])) > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: Cold data stays in copies; 'cairn status' gives the reason
      - alert: CairnBackupOld
        expr: max by (cluster, namespace, job) (last_over_time(cairn_cluster_backup_age_seconds[2m])) > 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The metadata backup on the chunkservers is hours old; 'cairn doctor' gives the reason
      - alert: CairnMirrorBehind
        expr: max by (cluster, namespace, job, directory, role, peer) (last_over_time(cairn_mirror_trouble[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            The mirror of {{ $labels.directory }} is behind, fails, or differs from its source;
            'cairn mirror status' gives the reason
      - alert: CairnCertificateNeedsRenewal
        # A renewed certificate's series just ends. The count ends the last alerts without waiting for that.
        expr: >-
          min by (cluster, namespace, job, certificate, holder)
            (last_over_time(cairn_cluster_certificate_expires_timestamp_seconds[2m]))
          and on (cluster, namespace, job)
          max by (cluster, namespace, job) (last_over_time(cairn_cluster_certificates_expiring[2m])) > 0
        labels: {severity: warning}
        annotations:
          summary: >-
            The certificate {{ $labels.certificate }} of {{ $labels.holder }} stops working at
            {{ $value | humanizeTimestamp }}; 'cairn status' gives the remedy
      - alert: CairnCertificateExpires
        expr: cairn_tls_certificate_expires_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} runs out in less than two weeks"
      - alert: CairnMountRestarts
        expr: sum by (cluster, namespace, job) (increase(cairn_master_mount_restarts_total{cause="failure"}[1h])) > 2.5
        labels: {severity: warning}
        annotations:
          summary: Processes of mounts keep crashing or hanging
      - alert: CairnServerDown
        expr: >-
          (up{job=~"cairn.*"} or up{cairn!=""} or up and on (job, instance) last_over_time(cairn_build_info[1d])) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer monitoring"
      # These two cover all warnings of 'cairn status' (docs/warnings.md) that have no rule of their own above.
      - alert: CairnCritical
        expr: >-
          max by (cluster, namespace, job, code) (last_over_time(cairn_master_warnings{level="critical",
            code!~"chunks_lost|chunks_unreadable|chunks_single_copy"}
          [2m])) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "The cluster has the warning {{ $labels.code }}; 'cairn status' gives the details and the remedy"
      - alert: CairnWarning
        expr: >-
          max by (cluster, namespace, job, code) (last_over_time(cairn_master_warnings{level="warning",
            code!~"chunks_under_goal|data_misplaced|coding_blocked|chunkserver_down|disk_failed|mirror_trouble|certificate_expiring"}
          [2m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has the warning {{ $labels.code }}; 'cairn status' gives the details and the remedy"
