# Scrapes mgmtd on every node, and evaluates rules.yml.
# Each node needs `ha web certificate` and a `listen` address that Prometheus can reach.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - rules.yml

scrape_configs:
  - job_name: ha  # the rules and the dashboard use this name
    scheme: https
    tls_config:
      ca_file: /etc/prometheus/ha-nodes.pem  # the nodes' certificates, one after the other
    # If mgmtd.cf has `metrics_token yes`, store a token of `ha web token create prometheus --role viewer`:
    # authorization:
    #   credentials_file: /etc/prometheus/ha-token
    static_configs:
      - targets: ["n1:5560", "n2:5560", "n3:5560"]
        labels:
          cluster: production  # one entry for each cluster
