# Prometheus alert rules for `highwater canary`; see docs/operating/canary.md. Its job's name must start with "canary".
# `make system SUITE=deploy` tests them.
groups:
  - name: highwater-canary
    rules:
      - alert: HighwaterCanaryViolation
        expr: increase(highwater_canary_violations_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has found a {{ $labels.kind }} record"
          description: Read the canary's log. Unless an unclean election explains it, run `highwater debug bundle`.
      - alert: HighwaterCanaryFailing
        expr: highwater_canary_failing_seconds > 30
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write, read or connect through broker {{ $labels.broker }}"
          description: "`highwater cluster status` and the canary's log give the error."
      - alert: HighwaterCanaryTopicFailing
        expr: highwater_canary_topic_failing_seconds > 60
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach the cluster or maintain its topic"
          description: The canary's log gives the error.
      - alert: HighwaterCanaryAvailabilityLow
        expr: >-
          sum by (job, instance) (rate(highwater_canary_probes_total{result="failed"}[30m]))
          / sum by (job, instance) (rate(highwater_canary_probes_total[30m])) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the probes of {{ $labels.instance }} fail"
          description: Look for a broker or a network link that fails again and again.
      - alert: HighwaterCanarySlow
        expr: histogram_quantile(0.99, rate(highwater_canary_end_to_end_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "p99 through broker {{ $labels.broker }} is {{ $value | humanizeDuration }}"
          description: Check the flush latency of that broker and its followers. Set the threshold to your objective.
      - alert: HighwaterCanaryDown
        expr: up{job=~"canary.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: Start `highwater canary`.
