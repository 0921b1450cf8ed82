# Use one job per cluster, with a name that starts with "highwater".
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: highwater
    # If clients authenticate, add the password that `highwater cluster init` has written, and after --https-port, TLS:
    #basic_auth: {username: metrics, password_file: metrics.password}
    #scheme: https
    #tls_config: {ca_file: ca.pem}
    static_configs:
      - targets: [b1.example.com:9644, b2.example.com:9644, b3.example.com:9644]

# With a canary (docs/operating/canary.md), add canary-alerts.yml to rule_files, and this job:
#  - job_name: canary
#    static_configs: [{targets: [app1.example.com:9645]}]
