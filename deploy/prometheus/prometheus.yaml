# A Prometheus for the three hosts of docs/systemd.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: carillon
    scheme: https
    authorization:
      # A reader's token: carillon user add prometheus --role reader --out prometheus.token
      credentials_file: prometheus.token
    tls_config:
      ca_file: ca.pem
    static_configs:
      # The hosts' http.opsPort. If they have none, use http.port.
      - targets: [a.example.org:7170, b.example.org:7170, c.example.org:7170]
