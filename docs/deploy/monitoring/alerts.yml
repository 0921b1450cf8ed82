# Prometheus alert rules. Critical means that clients are affected or data is at risk.
# `make system SUITE=deploy` tests them.
groups:
  - name: highwater
    rules:
      - alert: HighwaterBrokerDown
        expr: up{job=~"highwater.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: Run `highwater cluster status`, and check the broker's process and log.
      - alert: HighwaterBrokerNotReady
        expr: highwater_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: The broker's /readyz gives the reason.
      - alert: HighwaterControllerUnreachable
        expr: highwater_controller_known == 0 and on (job) max by (job) (highwater_controller_known) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not know the active controller"
          description: Check its connections to the inter-broker port of the voters.
      # The next two name no instance, because the leader that reports the symptom may only be waiting for a follower.
      - alert: HighwaterISRsUnstable
        expr: >-
          count_over_time((sum by (job) (increase(highwater_isr_changes_total{change="shrink"}[2m])) > 0)[20m:2m]) >= 7
        labels: {severity: warning}
        annotations:
          summary: "Replicas of {{ $labels.job }} keep leaving their ISRs"
          description: Unless brokers are being restarted, look for a degraded one with `highwater cluster status`.
      - alert: HighwaterProduceSlow
        expr: >-
          count_over_time((histogram_quantile(0.99, sum by (job, le) (
          rate(highwater_request_duration_seconds_bucket{api="Produce"}[2m]))) > 1)[20m:2m]) >= 5
        labels: {severity: warning}
        annotations:
          summary: "More than 1% of the writes to {{ $labels.job }} take over a second"
          description: If `highwater cluster status` names no broker, reduce the load or add capacity.
      - alert: HighwaterHealingBlocked
        expr: >-
          max by (job, reason) (highwater_healing_waiting{
          reason=~"no-spare-.*|no-space|nothing-to-move|move-stalled|leader-damaged|replica-diverged"}
          or highwater_healing_paused{reason="too-many-down"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} cannot heal itself ({{ $labels.reason }})"
          description: "`highwater cluster status` says what self-healing needs."
      - alert: HighwaterCorruptionFound
        expr: >-
          sum without (store) (highwater_read_verification_failures_total) > 0
          or sum without (shard) (highwater_scrub_damage_found_total) > 0
        labels: {severity: warning}
        annotations:
          summary: A disk of {{ $labels.instance }} has returned corrupt data
          description: Check the disk, even if the data was repaired. A restart clears this alert.
      - alert: HighwaterDiskFull
        expr: max without (store) (highwater_disk_full) == 1
        labels: {severity: critical}
        annotations:
          summary: A disk of {{ $labels.instance }} is full
          description: Produce requests are rejected. Delete records, purge topics, or lower the retention.
      - alert: HighwaterDiskSpaceLow
        expr: highwater_disk_free_bytes / highwater_disk_size_bytes < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free
          description: Lower the retention, or move partitions to other brokers.
      - alert: HighwaterProduceThrottled
        expr: sum without (shard) (rate(highwater_produce_throttled_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The disk, the link or the followers of {{ $labels.instance }} cannot keep up
          description: Reduce the write rate, or add disks or brokers.
      - alert: HighwaterMemoryBudgetExceeded
        expr: max_over_time(highwater_memory_budget_exceeded[5m]) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} slows clients for lack of memory"
          description: Raise memory.max.bytes, or move partitions to other brokers.
      - alert: HighwaterProducersRejected
        expr: sum without (shard) (increase(highwater_producer_limit_rejections_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A partition on {{ $labels.instance }} rejects new producers
          description: Reuse producers, or raise max.producer.ids.per.partition.
      - alert: HighwaterTransactionHanging
        expr: max without (shard) (highwater_partition_oldest_transaction_seconds) > 1200
        labels: {severity: warning}
        annotations:
          summary: A transaction on {{ $labels.instance }} has outlived the default transaction.max.timeout.ms
          description: It blocks read_committed consumers. See `highwater txn --help`.
      - alert: HighwaterScrubOverdue
        expr: max without (shard) (highwater_scrub_age_seconds) > 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not finished a scrub in two weeks"
          description: Raise log.scrub.max.bytes.per.second.
      - alert: HighwaterGroupLagging
        expr: max by (job, group, topic) (highwater_group_lag_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: See `highwater group describe`. Set the threshold to what the application tolerates.
      - alert: HighwaterGroupLagUnknown
        expr: highwater_group_lag_incomplete_groups + highwater_group_lag_failed > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot measure the lag of every group"
          description: Check for unavailable partitions, or raise group.lag.max.series.
      - alert: HighwaterBackupOld
        expr: min by (job) (highwater_backup_age_seconds) > 26 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last complete backup is {{ $value | humanizeDuration }} old"
          description: Run `highwater backup create` and read its error. The threshold suits a daily backup.
      - alert: HighwaterMirrorLagging
        expr: max by (job, mirror, topic) (highwater_mirror_lag_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: See `highwater mirror status`. Set the threshold to what a forced promotion may lose.
      - alert: HighwaterUploadsBehind
        expr: max without (shard) (highwater_tier_upload_lag_bytes > 0 and delta(highwater_tier_upload_lag_bytes[30m]) > 0)
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "The uploads of {{ $labels.instance }} to remote storage keep falling behind"
          description: Local disks fill meanwhile. Check `highwater tier status`, the object store and the network.
  # One rule for each finding of `highwater cluster status`. The rest of this file is generated from the declarations
  # in server/diagnostics/finding.
  - name: highwater-findings
    rules:
