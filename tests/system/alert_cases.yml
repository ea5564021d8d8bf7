# Cases for "promtool test rules", which monitoring_test.py runs. Each series has one value per minute.
rule_files: [../../deploy/monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - name: the leader of one cluster does not count for the others
    interval: 1m
    input_series:
      - {series: 'cairn_master_leading{job="a", instance="1", pod="m-0"}', values: 1x20}
      - {series: 'cairn_master_leading{job="a", instance="2", pod="m-1"}', values: 0x20}
      - {series: 'cairn_master_leading{job="b", instance="3"}', values: 0x20}
      - {series: 'cairn_master_leading{job="a", instance="4", cluster="c"}', values: 0x20}
      - {series: 'cairn_master_leading{job="a", instance="5", namespace="d"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname, cluster, namespace, job) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="CairnNoLeader", job="b"}', value: 1}
          - {labels: '{alertname="CairnNoLeader", job="a", cluster="c"}', value: 1}
          - {labels: '{alertname="CairnNoLeader", job="a", namespace="d"}', value: 1}

  - name: masters that are down, have disappeared or have never answered do not lead
    interval: 1m
    input_series:
      - {series: 'cairn_master_leading{job="well", instance="1"}', values: 1x20}
      - {series: 'up{job="well", instance="1"}', values: 1x20}
      - {series: 'cairn_master_leading{job="down", instance="2"}', values: 1 1 stale}
      - {series: 'up{job="down", instance="2"}', values: 1 1 0x18}
      - {series: 'cairn_master_leading{job="deleted", instance="3"}', values: 1 1 stale}
      - {series: 'up{job="deleted", instance="3"}', values: 1 1 stale}
      - {series: 'up{job="cairn-master", instance="4"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="CairnNoLeader", alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{job="down"}', value: 1}
          - {labels: '{job="deleted"}', value: 1}
          - {labels: '{job="cairn-master"}', value: 1}

  - name: data that is misplaced, or whose survival is not known, is reported after hours
    interval: 1m
    input_series:
      - {series: 'cairn_cluster_below_goal_bytes{job="a", reason="misplaced"}', values: 4096x370}
      - {series: 'cairn_cluster_below_goal_bytes{job="b", reason="away"}', values: 4096x370}
      - {series: 'cairn_cluster_survival_known{job="a"}', values: 1x370}
      - {series: 'cairn_cluster_survival_known{job="c"}', values: 0x370}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{job!="", alertstate="firing"})
        eval_time: 365m
        exp_samples:
          - {labels: '{alertname="CairnDataMisplaced", job="a"}', value: 1}
          - {labels: '{alertname="CairnSurvivalUnknown", job="c"}', value: 1}

  - name: a certificate is named across an election, and until it is renewed
    interval: 1m
    input_series:
      - series: 'cairn_cluster_certificate_expires_timestamp_seconds{job="a", pod="m-0", certificate="client/c", holder="mount h:/m"}'
        values: 86400x4 stale
      - series: 'cairn_cluster_certificate_expires_timestamp_seconds{job="a", pod="m-1", certificate="client/c", holder="mount h:/m"}'
        values: _x6 86400x3 stale
      - {series: 'cairn_cluster_certificates_expiring{job="a", pod="m-0"}', values: 1x4 stale}
      - {series: 'cairn_cluster_certificates_expiring{job="a", pod="m-1"}', values: _x5 0 1x3 0x5}
    alert_rule_test:
      - alertname: CairnCertificateNeedsRenewal
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, certificate: client/c, holder: "mount h:/m"}
            exp_annotations:
              summary: >-
                The certificate client/c of mount h:/m stops working at 1970-01-02 00:00:00 +0000 UTC; 'cairn status'
                gives the remedy
      - {alertname: CairnCertificateNeedsRenewal, eval_time: 10m, exp_alerts: []}

  - name: each warning raises one alert, also across an election and on a follower
    interval: 1m
    input_series:
      - {series: 'cairn_master_warnings{job="a", pod="0", code="cannot_write", level="critical"}', values: 1x13 stale}
      - {series: 'cairn_master_warnings{job="a", pod="1", code="cannot_write", level="critical"}', values: _x15 1x5}
      - {series: 'cairn_master_warnings{job="a", pod="2", code="master_disk_nearly_full", level="warning"}', values: 1x20}
      - {series: 'cairn_master_warnings{job="b", code="chunks_under_goal", level="warning"}', values: 1x20}
      - {series: 'cairn_master_warnings{job="b", code="cannot_write", level="critical"}', values: 1x15 0x5}
    promql_expr_test:
      - expr: count by (alertname, job, code) (ALERTS{job!="", alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="CairnCritical", job="a", code="cannot_write"}', value: 1}
          - {labels: '{alertname="CairnWarning", job="a", code="master_disk_nearly_full"}', value: 1}

  - name: servers are recognized in jobs of any name, and other programs are not
    interval: 1m
    input_series:
      - {series: 'up{job="storage-master", instance="1", cairn="master"}', values: 0x10}
      - {series: 'up{job="pods", instance="2"}', values: 1 0x9}
      - {series: 'cairn_build_info{job="pods", instance="2"}', values: 1 stale}
      - {series: 'up{job="pods", instance="3"}', values: 1 0x9}
    promql_expr_test:
      - expr: count by (alertname, job, instance) (ALERTS{job!="", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="CairnNoLeader", job="storage-master"}', value: 1}
          - {labels: '{alertname="CairnServerDown", job="storage-master", instance="1"}', value: 1}
          - {labels: '{alertname="CairnServerDown", job="pods", instance="2"}', value: 1}

  - name: no master at all
    interval: 1m
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="CairnNoLeader"}', value: 1}]

  - name: clusters that share their labels are reported until one gets a label of its own
    interval: 1m
    input_series:
      - {series: 'cairn_master_leading{job="a", instance="1"}', values: 1x15 stale}
      - {series: 'cairn_master_leading{job="a", instance="2"}', values: 1x15 stale}
      - {series: 'cairn_master_leading{job="a", instance="1", cluster="x"}', values: _x16 1x10}
      - {series: 'cairn_master_leading{job="a", instance="2", cluster="y"}', values: _x16 1x10}
      - {series: 'up{job="a", instance="1", cluster="x"}', values: _x16 1x10}
      - {series: 'up{job="a", instance="2", cluster="y"}', values: _x16 1x10}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS)
        eval_time: 14m
        exp_samples: [{labels: '{alertname="CairnClustersShareLabels"}', value: 1}]
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}

  - name: a mirror that is behind for a while
    interval: 1m
    input_series:
      - {series: 'cairn_master_leading{job="a", instance="1"}', values: 1x20}
      - {series: 'cairn_mirror_trouble{directory="/db", role="source", peer="b", job="a", instance="1"}', values: 1x9 0x10}
    promql_expr_test:
      - expr: count by (alertname, alertstate, directory) (ALERTS)
        eval_time: 6m
        exp_samples: [{labels: '{alertname="CairnMirrorBehind", alertstate="firing", directory="/db"}', value: 1}]
      - {expr: ALERTS, eval_time: 12m, exp_samples: []}

  - name: a master that runs but does not advance
    interval: 1m
    input_series:
      - {series: 'cairn_master_leading{job="a", instance="1"}', values: 1x20}
      - {series: 'cairn_master_advancing{job="a", instance="1"}', values: 1x20}
      - {series: 'cairn_master_advancing{job="a", instance="2"}', values: 0x9 1x10}
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 6m
        exp_samples: [{labels: '{alertname="CairnMasterStalled", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 12m, exp_samples: []}

  - name: an election between pods does not restart an alert
    interval: 1m
    input_series:
      - {series: 'cairn_master_leading{job="a", instance="1", pod="m-0", node="x"}', values: 1x9 0x10}
      - {series: 'cairn_master_leading{job="a", instance="2", pod="m-1", node="y"}', values: 0x9 1x10}
      - series: 'cairn_cluster_chunks_reachable{health="single_copy", job="a", instance="1", pod="m-0", node="x"}'
        values: 7x9 stale
      - series: 'cairn_cluster_chunks_reachable{health="single_copy", job="a", instance="2", pod="m-1", node="y"}'
        values: _x10 7x10
    promql_expr_test:
      - expr: count by (alertname, alertstate, job, pod) (ALERTS)
        eval_time: 16m
        exp_samples: [{labels: '{alertname="CairnSingleCopies", alertstate="firing", job="a"}', value: 1}]

  - name: a backup that stays old, and one that is soon replaced after a quiet day
    interval: 1m
    input_series:
      - {series: 'cairn_cluster_backup_age_seconds{job="a"}', values: 4000+60x70}
      - {series: 'cairn_cluster_backup_age_seconds{job="b"}', values: 0x60 86400x10}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{job!="", alertstate="firing"})
        eval_time: 65m
        exp_samples: [{labels: '{alertname="CairnBackupOld", job="a"}', value: 1}]
