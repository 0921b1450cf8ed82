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
      - alert: HighwaterMetricsRestricted
        expr: highwater_metrics_restricted == 1 and on (job, instance) highwater_ready == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} withholds the metrics of topics, groups, users and mirrors"
          description: >-
            Their alerts cannot fire. Set http.metrics.password.file, and scrape as the user metrics with that password.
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
      - alert: HighwaterNoController
        expr: 'max by (job) (highwater_controller_known) == 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no active controller"
          description: "Start a majority of the voters, and check the network between them."
          finding: no-controller
      - alert: HighwaterBrokerFenced
        expr: 'max by (job) (highwater_finding{finding="broker-fenced"}) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a registered broker has not sent a recent heartbeat"
          description: "Start the broker, or read its log. If it will not return, run `highwater cluster drain NODE`, `cluster remove-voter` and `cluster unregister-broker`."
          finding: broker-fenced
      - alert: HighwaterBrokerUnreachable
        expr: 'max by (job) (highwater_finding{finding="broker-unreachable"}) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a broker does not respond at its advertised address, or shares it with another"
          description: "Check the process, advertised.listeners and the network."
          finding: broker-unreachable
      - alert: HighwaterDuplicateBrokerId
        expr: 'max by (job) (highwater_finding{finding="duplicate-broker-id"}) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a second process has the ID of a running broker, and would take its place at a restart"
          description: "Stop that process, or give it its own node.id and an empty data directory. The finding ends two minutes after its last attempt."
          finding: duplicate-broker-id
      - alert: HighwaterBrokerDegraded
        expr: 'max by (job, broker, reason) (highwater_broker_degraded) > 0'
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.broker }} of {{ $labels.job }} is degraded ({{ $labels.reason }})"
          description: "Check the disks, network and CPU of that broker. It is restored by itself."
          finding: broker-degraded
      - alert: HighwaterLinkBroken
        expr: 'max by (job) (highwater_finding{finding="link-broken"}) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a running broker cannot reach another one's inter-broker listener"
          description: "Repair the network or the firewall rule. Leaderships return by themselves."
          finding: link-broken
      - alert: HighwaterClocksDiffer
        expr: 'max by (job) (highwater_finding{finding="clocks-differ"}) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the clocks of two nodes are more than 5s apart"
          description: "Synchronize the clocks of all hosts, for example with NTP. Retention, the trash, tokens and certificates depend on them."
          finding: clocks-differ
      - alert: HighwaterVoterLagging
        expr: 'max by (job) (highwater_finding{finding="voter-lagging"}) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a voter has not caught up with the metadata log for 5s"
          description: "Check that the voter is running, can reach the active controller, and has no slow disk."
          finding: voter-lagging
      - alert: HighwaterVoterReplaced
        expr: 'max by (job) (highwater_finding{finding="voter-replaced"}) > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a voter has a new data directory and has not regained its vote yet"
          description: "Do not stop another voter. Follow its progress with `highwater cluster quorum`."
          finding: voter-replaced
      - alert: HighwaterQuorumWithoutSpare
        expr: 'max by (job) (highwater_finding{finding="quorum-without-spare"}) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: one more voter failure would leave the quorum without a majority"
          description: "Do not restart a voter now. Restore the missing one, or add one with `highwater cluster add-voter NODE`: two voters never have a spare."
          finding: quorum-without-spare
      - alert: HighwaterVotersShareRack
        expr: 'max by (job) (highwater_finding{finding="voters-share-rack"}) > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the quorum depends on one rack, although three have nodes that could vote"
          description: "Bring the missing rack back, or move a vote to another rack."
          finding: voters-share-rack
      - alert: HighwaterPartitionsUnwritable
        expr: 'max by (job) (highwater_finding{finding="partitions-unwritable"}) > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: a leader rejects writes, for example because its disk is full or has failed"
          description: "Check the leader's `/readyz`, log and disk. KAFKA_STORAGE_ERROR means a full or failed disk, or a damaged log. REQUEST_TIMED_OUT means that a write has waited 5 s for the disk."
          finding: partitions-unwritable
      - alert: HighwaterPartitionsWithoutLeader
        expr: 'max by (job) (highwater_partitions_without_leader) > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader"
          description: "Start a broker that was in sync. `highwater cluster elect` reports what each partition needs."
          finding: partitions-offline
      - alert: HighwaterPartitionsUnderMinISR
        expr: 'sum by (job) (highwater_partitions_under_min_isr) > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} cannot commit records"
          description: "Start the missing brokers. Writes resume when their replicas have caught up."
          finding: partitions-under-min-isr
      - alert: HighwaterPartitionsRecovering
        expr: 'max by (job) (highwater_finding{finding="partitions-recovering"}) > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: not all replicas have caught up since an unclean leader election"
          description: "Keep all replicas running until they have caught up."
          finding: partitions-recovering
      - alert: HighwaterPartitionsUnderReplicated
        expr: 'sum by (job) (highwater_partitions_under_replicated) > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have a replica out of sync"
          description: "Find them with `highwater topic describe`. Start any stopped broker, or else check the followers' disks. Check `highwater cluster status --restart N` before any restart."
          finding: partitions-under-replicated
      - alert: HighwaterInternalTopicsFewReplicas
        expr: 'max by (job) (highwater_finding{finding="internal-topics-few-replicas"}) > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: offsets, transactions or schemas have fewer replicas than the cluster should give them"
          description: "Start all brokers, and the controller adds replicas."
          finding: internal-topics-few-replicas
      - alert: HighwaterReplicasDiverged
        expr: 'sum without (shard) (highwater_replicas_stopped_total) > 0'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "A replica on {{ $labels.instance }} has committed records that its leader lacks"
          description: "Keep all data directories. Stop the producers, and run `highwater cluster reconcile`."
          finding: replicas-diverged
      - alert: HighwaterDiskRolledBack
        expr: 'max_over_time(highwater_finding{finding="disk-rolled-back"}[15m]) > 0'
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found a broker with less data than it had acknowledged"
          description: "Keep the other brokers running: that broker copies the records from them. Unless you have restored a disk from a snapshot, check that this one honours flushes."
          finding: disk-rolled-back
      - alert: HighwaterPartitionsDamaged
        expr: 'sum without (found) (highwater_partitions_offline) > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} have lost or corrupt data"
          description: "Start the other replicas, from which the broker repairs it. If none has the records, give them up with `highwater topic delete-records`."
          finding: replica-damaged
      - alert: HighwaterReplicaMismatch
        expr: 'sum without (shard) (highwater_replica_mismatches_total) > 0'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: two intact replicas have different committed records"
          description: "Keep both data directories. Remove the wrong replica with `highwater cluster reassign`, and then add it again."
          finding: replica-mismatch
      - alert: HighwaterCoordinatorStopped
        expr: 'highwater_finding{finding="coordinator-stopped"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: a coordinator cannot replay a record of its internal topic"
          description: "Run the release that wrote the record. As a last resort, `highwater topic delete` gives up all state in that internal topic."
          finding: coordinator-stopped
      - alert: HighwaterMetadataLogReadOnly
        expr: 'highwater_finding{finding="metadata-log-read-only"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: a broker cannot append to its metadata log"
          description: "Check the disk and the broker's log. Run `highwater backup create` before you restart a standalone broker, which may refuse to start."
          finding: metadata-log-read-only
      - alert: HighwaterTransactionsEnded
        expr: 'max_over_time(highwater_finding{finding="transactions-ended"}[15m]) > 0'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has ended transactions after a loss of records"
          description: "Restart these producers, and check whether their last transactions are complete. The broker's log lists them all."
          finding: transactions-ended
      - alert: HighwaterDeadLettersBlocked
        expr: 'max by (job) (highwater_finding{finding="dead-letters-blocked"}) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a share group cannot write to its dead-letter topic, and will stall"
          description: "Repair the dead-letter topic, or name another one with `highwater group config`."
          finding: dead-letters-blocked
      - alert: HighwaterCanaryReportsFailure
        expr: 'max by (job) (highwater_finding{finding="canary-failing"}) > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: a canary's writes, reads or connections have failed for 30s"
          description: "Check the brokers that `highwater cluster status` names, and the network between them and the canary."
          finding: canary-failing
      - alert: HighwaterCanaryReportsViolation
        expr: 'max by (job) (highwater_finding{finding="canary-violation"}) > 0'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: a canary has found a record lost, duplicated, reordered or corrupted"
          description: "Unless an unclean election or a deletion of records explains it, run `highwater debug bundle` now and report it."
          finding: canary-violation
      - alert: HighwaterDiskOffline
        expr: 'highwater_finding{finding="disk-offline"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a running broker lacks a data directory or a shard, with or without replicas on it"
          description: "Mount the disk. If it is lost, stop the broker, mount a new one and run `highwater storage replace DIR`. `highwater cluster log-dirs` lists the disks."
          finding: disk-offline
      - alert: HighwaterDiskStalled
        expr: 'highwater_finding{finding="disk-stalled"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: a disk has not completed a read or write for 10s"
          description: "Check the device and the kernel log. Partitions move to other in-sync replicas when they are written; the others wait for the disk."
          finding: disk-stalled
      - alert: HighwaterDiskFull
        expr: 'max without (store) (highwater_disk_full) == 1'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A disk of {{ $labels.instance }} is full"
          description: "Free or add space, or delete records or topics. The replicas then catch up by themselves."
          finding: disk-full
      - alert: HighwaterDirectoryUnused
        expr: 'highwater_finding{finding="directory-unused"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a directory of log.dirs has no shard"
          description: "To use it, raise or unset num.shards and restart the broker."
          finding: directory-unused
      - alert: HighwaterShardDamaged
        expr: 'highwater_finding{finding="shard-damaged"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: a shard cannot be recovered, and waits to be rebuilt"
          description: "The broker rebuilds it once other brokers lead all its partitions. For those that have no other copy, restore the files and restart the broker, or give them up with `highwater storage replace DIR --shard N`."
          finding: shard-damaged
      - alert: HighwaterDiskFailed
        expr: 'max without (store) (highwater_disk_failed) == 1'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "A disk of {{ $labels.instance }} has failed"
          description: "The broker reopens it once the disk accepts writes. If this lasts, check the file that its log names, and the disk and its mount with `highwater doctor`."
          finding: store-read-only
      - alert: HighwaterStoreFailed
        expr: 'highwater_finding{finding="store-failed"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: a store keeps failing, and the broker reopens it less and less often"
          description: "The broker keeps trying, at growing intervals. Check the error in its log. If the disk is faulty, stop the broker, mount a new disk, and run `highwater storage replace DIR`."
          finding: store-failed
      - alert: HighwaterStoreMissing
        expr: 'highwater_finding{finding="store-missing"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: a data directory no longer holds the files that a running broker has open"
          description: "Do not restart other brokers, because this copy may be gone. If the directory was moved, unmounted or covered by a mount, undo that. If it was deleted, stop the broker and replace the disk."
          finding: store-missing
      - alert: HighwaterFileInaccessible
        expr: 'highwater_finding{finding="file-inaccessible"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: permissions, a mount or a lack of resources keep a broker from a file"
          description: "Alone, this is no sign of damage: the broker continues by itself. Its log has the system's error. Check owner and permissions, the mount, the open file limit and the free memory."
          finding: file-inaccessible
      - alert: HighwaterRemoteStorageFailing
        expr: 'sum without (shard) (highwater_tier_problems) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot upload, delete or read objects in remote storage"
          description: "Check the object store and the brokers' credentials before the local disks fill. `highwater cluster status` gives the cause."
          finding: remote-storage-failing
      - alert: HighwaterMirrorFailing
        expr: 'highwater_finding{finding="mirror-failing"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a mirror has failed to copy a partition for 5s"
          description: "`highwater mirror status` shows every cause and its remedy."
          finding: mirror-failing
      - alert: HighwaterMirrorIncomplete
        expr: 'sum by (job, mirror) (highwater_mirror_stopped_partitions or highwater_mirror_problems) > 0'
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Mirror {{ $labels.mirror }} cannot copy everything"
          description: "`highwater mirror status` shows every cause and its remedy."
          finding: mirror-stopped
      - alert: HighwaterMirrorCredentialsExpired
        expr: 'highwater_finding{finding="mirror-credentials-expired"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: a certificate or token that a mirror needs for its next connection has expired"
          description: "Give the mirror a new one with `highwater mirror alter`. Only its open connections still work."
          finding: mirror-credentials-expired
      - alert: HighwaterFailbackUnfinished
        expr: 'max by (job) (highwater_finding{finding="failback-unfinished"}) > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a failback has made topics read-only, and has not truncated them"
          description: "Repeat `highwater mirror failback`, or add --cancel."
          finding: failback-unfinished
      - alert: HighwaterCertificateExpired
        expr: 'highwater_finding{finding="certificate-expired"} > 0'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: a certificate that a listener's next connection needs has expired, or is not valid yet"
          description: "Replace it in its file, or correct the clock. The broker needs no restart, and only its open connections still work."
          finding: certificate-expired
      - alert: HighwaterCertificateRejected
        expr: 'highwater_finding{finding="certificate-rejected"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: a new connection between two brokers fails, because one rejects the certificate of the other"
          description: "Check both brokers' certificates and truststores. Add a new authority to every truststore before any broker uses it."
          finding: certificate-rejected
      - alert: HighwaterCertificateReloadFailing
        expr: 'highwater_finding{finding="certificate-reload-failing"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a broker cannot read or use its TLS files, and keeps the previous ones"
          description: "Repair the files before the certificate in use expires."
          finding: certificate-reload-failing
      - alert: HighwaterSigningKeysFailing
        expr: 'highwater_finding{finding="signing-keys-failing"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a broker cannot fetch the keys that sign OAuth tokens"
          description: "Check the identity provider. Only tokens that are signed with a known key are accepted meanwhile, and a broker that restarts knows none."
          finding: signing-keys-failing
      - alert: HighwaterNextStartFailing
        expr: 'highwater_finding{finding="next-start-failing"} > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: with the files as they are now, a broker would not start, or would lack its data"
          description: "Do not restart the broker until the file or the mount is repaired. `highwater config check FILE` lists the errors of a configuration."
          finding: next-start-failing
      - alert: HighwaterDNSFailing
        expr: 'highwater_finding{finding="dns-failing"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a broker's name servers do not resolve the names of other brokers"
          description: "Check the name servers. The last known addresses stay in use meanwhile."
          finding: dns-failing
      - alert: HighwaterWrongBrokerAtAddress
        expr: 'highwater_finding{finding="wrong-broker-at-address"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: another broker, or one of another cluster, responds at a broker's address"
          description: "Check controller.quorum.voters and the name servers. The broker keeps dialing."
          finding: wrong-broker-at-address
      - alert: HighwaterPoolFull
        expr: 'highwater_finding{finding="pool-full"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a client is refused, because a pool of memory, connections or groups is full"
          description: "Each pool has its own remedy, which 'highwater cluster status' and the broker's log name. If the pool is not full, the client has reached principal.max.pool.percent: see docs/operating/quotas.md."
          finding: pool-full
      - alert: HighwaterConnectionsExhausted
        expr: 'highwater_finding{finding="connections-exhausted"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a broker rejects connections, usually because its open file limit is too low"
          description: "Raise the broker's open file limit (ulimit -n, or LimitNOFILE in the systemd unit). If far more connections are open than the cluster needs, check that only brokers can reach the inter-broker listener."
          finding: connections-exhausted
      - alert: HighwaterRemoteStorageUnusable
        expr: 'highwater_finding{finding="remote-storage-unusable"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a broker that leads no partition cannot use the object store, so it would fail as a leader"
          description: "Check the object store and this broker's credentials. `highwater cluster status` gives the cause."
          finding: remote-storage-unusable
      - alert: HighwaterLogOutputBlocked
        expr: 'highwater_finding{finding="log-output-blocked"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a broker cannot write to its standard error"
          description: "Check the process or the file system that receives the broker's standard error."
          finding: log-output-blocked
      - alert: HighwaterCredentialsExpiring
        expr: 'highwater_finding{finding="credentials-expiring"} > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a certificate or a mirror's token expires soon"
          description: "Renew what `highwater cluster status` names, or remove an authority that is no longer used."
          finding: credentials-expiring
      - alert: HighwaterReaderHeldBack
        expr: 'highwater_finding{finding="reader-held-back"} > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the configured bandwidth leaves too little for consumers or replicas that are behind"
          description: "If the link is faster than network.bandwidth.bytes.per.second says, raise that. Otherwise add brokers, or let consumers read from followers."
          finding: reader-held-back
      - alert: HighwaterLinkSaturated
        expr: 'highwater_finding{finding="link-saturated"} > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: replays, copies or uploads fill a broker's link, and commits wait for it"
          description: "Set network.bandwidth.bytes.per.second to what the link carries, or lower it. `highwater doctor` shows the interface's speed."
          finding: link-saturated
      - alert: HighwaterChecksIncomplete
        expr: 'max by (job) (highwater_finding{finding="checks-incomplete"}) > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a request of a check has failed or was denied, so a finding may be missing"
          description: "Run `highwater cluster status`, which names the checks. Grant any permission that is missing."
          finding: checks-incomplete
