# For /etc/prometheus/prometheus.yml, with the addresses of your servers. Each server's configuration has the address of
# its metrics (master.http, chunkserver.http). Other machines must be able to reach it: use "0.0.0.0:9401", for example.
# For a second cluster, add its targets to the same jobs, with another value of the label "cluster".
rule_files: [alerts.yml]
alerting:
  alertmanagers:
    - static_configs:
        - targets: ["localhost:9093"]
scrape_configs:
  - job_name: cairn-master
    scrape_interval: 15s
    static_configs:
      - targets: ["10.0.0.1:9401", "10.0.0.2:9401", "10.0.0.3:9401"]
        labels: {cluster: main}
  - job_name: cairn-chunkserver
    scrape_interval: 15s
    static_configs:
      - targets: ["10.0.0.11:9411", "10.0.0.12:9411", "10.0.0.13:9411"]
        labels: {cluster: main}
