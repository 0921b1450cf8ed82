# For `promtool test rules`. The canary "calm" sees one failover of 10 s, and the canary "sick" every kind of trouble.
rule_files: [../../../../docs/deploy/monitoring/canary-alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="canary", instance="calm"}', values: 1x40}
      - {series: 'highwater_canary_violations_total{instance="calm", kind="lost"}', values: 0x40}
      - {series: 'highwater_canary_failing_seconds{instance="calm", broker="1"}', values: 0x29 10 0x10}
      - {series: 'highwater_canary_topic_failing_seconds{instance="calm"}', values: 0x29 10 0x10}
      - {series: 'highwater_canary_probes_total{instance="calm", result="ok"}', values: 0+180x40}
      - {series: 'highwater_canary_probes_total{instance="calm", result="failed"}', values: 0x29 10x10}
      - {series: 'highwater_canary_end_to_end_seconds_bucket{instance="calm", le="0.004"}', values: 0+60x40}
      - {series: 'highwater_canary_end_to_end_seconds_bucket{instance="calm", le="+Inf"}', values: 0+60x40}
      - {series: 'up{job="canary", instance="sick"}', values: 0x40}
      - {series: 'highwater_canary_violations_total{instance="sick", kind="lost"}', values: 0x20 1x20}
      - {series: 'highwater_canary_failing_seconds{instance="sick", broker="1"}', values: 0+60x40}
      - {series: 'highwater_canary_topic_failing_seconds{instance="sick"}', values: 0+60x40}
      - {series: 'highwater_canary_probes_total{instance="sick", result="ok"}', values: 0+170x40}
      - {series: 'highwater_canary_probes_total{instance="sick", result="failed"}', values: 0+10x40}
      - {series: 'highwater_canary_end_to_end_seconds_bucket{instance="sick", le="1.024"}', values: 0+60x40}
      - {series: 'highwater_canary_end_to_end_seconds_bucket{instance="sick", le="+Inf"}', values: 0+60x40}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", instance="sick"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="HighwaterCanaryViolation"}', value: 1}
          - {labels: '{alertname="HighwaterCanaryFailing"}', value: 1}
          - {labels: '{alertname="HighwaterCanaryTopicFailing"}', value: 1}
          - {labels: '{alertname="HighwaterCanaryAvailabilityLow"}', value: 1}
          - {labels: '{alertname="HighwaterCanarySlow"}', value: 1}
          - {labels: '{alertname="HighwaterCanaryDown"}', value: 1}
      - expr: count_over_time(ALERTS{instance="calm"}[1h])
        eval_time: 40m
        exp_samples: []
