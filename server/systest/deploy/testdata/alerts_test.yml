rule_files: [../../../../docs/deploy/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'highwater_replicas_stopped_total{instance="c",shard="0"}', values: 0x19 1x10}
      - {series: 'highwater_tier_problems{instance="b",shard="0"}', values: 0x12 1x18}
      - {series: 'highwater_tier_upload_lag_bytes{instance="b",shard="0"}', values: 0x30}
      - {series: 'highwater_replica_mismatches_total{instance="b",shard="0"}', values: 0x19 1x10}
      - {series: 'highwater_produce_throttled_total{instance="b",shard="0"}', values: 0+5x30}
      - {series: 'highwater_produce_throttled_total{instance="burst",shard="0"}', values: 0 9x29}
      - {series: 'highwater_memory_budget_exceeded{instance="b"}', values: 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0}
      - {series: 'highwater_memory_budget_exceeded{instance="burst"}', values: 0 1 0x28}
      - {series: 'highwater_partition_oldest_transaction_seconds{instance="b",shard="0"}', values: 0+60x30}
      - {series: 'highwater_scrub_age_seconds{instance="b",shard="0"}', values: 1208400+60x30}
      - {series: 'highwater_backup_age_seconds{instance="b"}', values: 93000+60x30}
      - {series: 'highwater_mirror_lag_seconds{instance="b",mirror="m",topic="t"}', values: 0+40x30}
      - {series: 'highwater_mirror_stopped_partitions{instance="b",mirror="m",topic="t"}', values: 0x12 1x18}
      - {series: 'highwater_mirror_problems{instance="b",mirror="m"}', values: 0x30}
      - {series: 'highwater_healing_waiting{instance="b",reason="no-spare-broker"}', values: 3x30}
      - {series: 'highwater_healing_waiting{instance="b",reason="queued"}', values: 3x30}
      - {series: 'highwater_broker_degraded{instance="b",broker="2",reason="links-slow"}', values: _x15 1x15}
      - {series: 'highwater_isr_changes_total{job="a",instance="b",change="shrink"}', values: 0+1x30}
      - {series: 'highwater_isr_changes_total{job="burst",instance="c",change="shrink"}', values: 0x15 900x15}
      - {series: 'highwater_request_duration_seconds_bucket{instance="b",api="Produce",le="1"}', values: 0+90x30}
      - {series: 'highwater_request_duration_seconds_bucket{instance="b",api="Produce",le="5"}', values: 0+90x5 550+100x24}
      - {series: 'highwater_request_duration_seconds_bucket{instance="b",api="Produce",le="+Inf"}', values: 0+90x5 550+100x24}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples:
          - {labels: '{alertname="HighwaterReplicasDiverged",instance="c"}', value: 1}
          - {labels: '{alertname="HighwaterReplicaMismatch",instance="b"}', value: 1}
          - {labels: '{alertname="HighwaterRemoteStorageFailing",instance="b"}', value: 1}
          - {labels: '{alertname="HighwaterProduceThrottled",instance="b"}', value: 1}
          - {labels: '{alertname="HighwaterMemoryBudgetExceeded",instance="b"}', value: 1}
          - {labels: '{alertname="HighwaterTransactionHanging",instance="b"}', value: 1}
          - {labels: '{alertname="HighwaterScrubOverdue",instance="b"}', value: 1}
          - {labels: '{alertname="HighwaterBackupOld"}', value: 1}
          - {labels: '{alertname="HighwaterMirrorLagging"}', value: 1}
          - {labels: '{alertname="HighwaterMirrorIncomplete"}', value: 1}
          - {labels: '{alertname="HighwaterHealingBlocked"}', value: 1}
          - {labels: '{alertname="HighwaterBrokerDegraded"}', value: 1}
          - {labels: '{alertname="HighwaterISRsUnstable"}', value: 1}
          - {labels: '{alertname="HighwaterProduceSlow"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'highwater_tier_upload_lag_bytes{instance="stuck",shard="0"}', values: 1+1000x200}
      - {series: 'highwater_tier_upload_lag_bytes{instance="busy",shard="0"}', values: 900x49 0 900x49 0 900x49 0 900x49}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 190m
        exp_samples:
          - {labels: '{alertname="HighwaterUploadsBehind",instance="stuck"}', value: 1}
