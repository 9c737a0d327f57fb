# Prometheus for the three nodes of `make cluster`:
#   prometheus --config.file docs/monitoring/prometheus.yml --web.listen-address 127.0.0.1:9090
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  # One job for each cluster, with "leasecache" in its name.
  - job_name: leasecache
    honor_labels: true # leasecache_info keeps its labels "node" and "cluster"
    static_configs:
      - targets: ["127.0.0.1:11212", "127.0.0.1:11222", "127.0.0.1:11232"]
    # In production the targets are the ports of --health, such as cache1:11214. They need no login. With TLS:
    # scheme: https
    # tls_config: {ca_file: /etc/prometheus/leasecache-ca.crt}
