package finding

// The findings about brokers and the quorum.
var (
	NoController = declare(Kind{
		ID:      "no-controller",
		Meaning: "a majority of metadata voters is unreachable, so metadata cannot change",
		Remedy:  "Start a majority of the voters, and check the network between them.",
		alert: Alert{
			For: "1m", Critical: true,
			Expr:    "max by (job) (highwater_controller_known) == 0",
			Summary: "{{ $labels.job }} has no active controller",
		},
	})
	BrokerFenced = declare(Kind{
		ID:      "broker-fenced",
		Meaning: "a registered broker has not sent a recent heartbeat",
		Remedy: "Start the broker, or read its log. If it will not return, run `highwater cluster drain NODE`, " +
			"`cluster remove-voter` and `cluster unregister-broker`.",
	})
	BrokerUnreachable = declare(Kind{
		ID:      "broker-unreachable",
		Meaning: "a broker does not respond at its advertised address, or shares it with another",
		Remedy:  "Check the process, advertised.listeners and the network.",
	})
	DuplicateBroker = declare(Kind{
		ID:      "duplicate-broker-id",
		Meaning: "a second process has the ID of a running broker, and would take its place at a restart",
		Remedy: "Stop that process, or give it its own node.id and an empty data directory. The finding ends two " +
			"minutes after its last attempt.",
		Page: "cluster.md#two-brokers-with-one-id",
	})
	BrokerDegraded = declare(Kind{
		ID:      "broker-degraded",
		Meaning: "a running broker is far slower than its peers, keeps pausing, or makes no progress",
		Remedy:  "Check the disks, network and CPU of that broker. It is restored by itself.",
		Page:    "self-healing.md#a-degraded-broker",
		alert: Alert{
			For:     "30s",
			Expr:    "max by (job, broker, reason) (highwater_broker_degraded) > 0",
			Summary: "Broker {{ $labels.broker }} of {{ $labels.job }} is degraded ({{ $labels.reason }})",
		},
	})
	LinkBroken = declare(Kind{
		ID:      "link-broken",
		Meaning: "a running broker cannot reach another one's inter-broker listener",
		Remedy:  "Repair the network or the firewall rule. Leaderships return by themselves.",
	})
	ClocksDiffer = declare(Kind{
		ID:      "clocks-differ",
		Meaning: "the clocks of two nodes are more than 5s apart",
		Remedy: "Synchronize the clocks of all hosts, for example with NTP. Retention, the trash, tokens and " +
			"certificates depend on them.",
	})
	VoterLagging = declare(Kind{
		ID:      "voter-lagging",
		Meaning: "a voter has not caught up with the metadata log for 5s",
		Remedy:  "Check that the voter is running, can reach the active controller, and has no slow disk.",
	})
	VoterReplaced = declare(Kind{
		ID:      "voter-replaced",
		Meaning: "a voter has a new data directory and has not regained its vote yet",
		Remedy:  "Do not stop another voter. Follow its progress with `highwater cluster quorum`.",
		alert:   Alert{For: "15m"},
	})
	NoSpareVoter = declare(Kind{
		ID:      "quorum-without-spare",
		Meaning: "one more voter failure would leave the quorum without a majority",
		Remedy: "Do not restart a voter now. Restore the missing one, or add one with `highwater cluster " +
			"add-voter NODE`: two voters never have a spare.",
	})
	VotersShareRack = declare(Kind{
		ID:      "voters-share-rack",
		Meaning: "the quorum depends on one rack, although three have nodes that could vote",
		Remedy:  "Bring the missing rack back, or move a vote to another rack.",
		Page:    "scaling.md#move-a-vote-to-another-broker",
		alert:   Alert{For: "15m"},
	})
)

// The findings about partitions and their records.
var (
	PartitionsUnwritable = declare(Kind{
		ID:      "partitions-unwritable",
		Meaning: "a leader rejects writes, for example because its disk is full or has failed",
		Remedy: "Check the leader's `/readyz`, log and disk. KAFKA_STORAGE_ERROR means a full or failed disk, or " +
			"a damaged log. REQUEST_TIMED_OUT means that a write has waited 5 s for the disk.",
		Page:  "disks.md",
		alert: Alert{For: "1m", Critical: true},
	})
	PartitionsOffline = declare(Kind{
		ID:      "partitions-offline",
		Meaning: "partitions have no leader and cannot be read or written",
		Remedy:  "Start a broker that was in sync. `highwater cluster elect` reports what each partition needs.",
		Page:    "cluster.md#recover-a-partition-without-a-leader",
		alert: Alert{
			Name: "HighwaterPartitionsWithoutLeader", For: "1m", Critical: true,
			Expr:    "max by (job) (highwater_partitions_without_leader) > 0",
			Summary: "{{ $value }} partitions of {{ $labels.job }} have no leader",
		},
	})
	UnderMinISR = declare(Kind{
		ID:      "partitions-under-min-isr",
		Meaning: "too few replicas are in sync: acks=all is rejected and consumers see no new records",
		Remedy:  "Start the missing brokers. Writes resume when their replicas have caught up.",
		Page:    "cluster.md#minimum-isr",
		alert: Alert{
			Name: "HighwaterPartitionsUnderMinISR", For: "1m", Critical: true,
			Expr:    "sum by (job) (highwater_partitions_under_min_isr) > 0",
			Summary: "{{ $value }} partitions of {{ $labels.job }} cannot commit records",
		},
	})
	PartitionsRecovering = declare(Kind{
		ID:      "partitions-recovering",
		Meaning: "not all replicas have caught up since an unclean leader election",
		Remedy:  "Keep all replicas running until they have caught up.",
		alert:   Alert{For: "10m"},
	})
	UnderReplicated = declare(Kind{
		ID:      "partitions-under-replicated",
		Meaning: "partitions have replicas that are out of sync",
		Remedy: "Find them with `highwater topic describe`. Start any stopped broker, or else check the " +
			"followers' disks. Check `highwater cluster status --restart N` before any restart.",
		alert: Alert{
			For:     "10m",
			Expr:    "sum by (job) (highwater_partitions_under_replicated) > 0",
			Summary: "{{ $value }} partitions of {{ $labels.job }} have a replica out of sync",
		},
	})
	InternalFewReplicas = declare(Kind{
		ID:      "internal-topics-few-replicas",
		Meaning: "offsets, transactions or schemas have fewer replicas than the cluster should give them",
		Remedy:  "Start all brokers, and the controller adds replicas.",
		alert:   Alert{For: "15m"},
	})
	ReplicasDiverged = declare(Kind{
		ID:      "replicas-diverged",
		Meaning: "followers have stopped, because their leader lacks committed records",
		Remedy:  "Keep all data directories. Stop the producers, and run `highwater cluster reconcile`.",
		Page:    "cluster.md#reconcile-diverged-replicas",
		alert: Alert{
			For: "0s", Critical: true,
			Expr:    "sum without (shard) (highwater_replicas_stopped_total) > 0",
			Summary: "A replica on {{ $labels.instance }} has committed records that its leader lacks",
		},
	})
	DiskRolledBack = declare(Kind{
		ID: "disk-rolled-back", Scope: ScopeBroker,
		Meaning: "in the last 30s, a broker has returned with less data than it had acknowledged",
		Remedy: "Keep the other brokers running: that broker copies the records from them. Unless you have restored " +
			"a disk from a snapshot, check that this one honours flushes.",
		Page: "cluster.md#disks-restored-from-a-snapshot",
		alert: Alert{
			For:     "0s",
			Expr:    "max_over_time(highwater_finding{finding=\"disk-rolled-back\"}[15m]) > 0",
			Summary: "{{ $labels.instance }} has found a broker with less data than it had acknowledged",
		},
	})
	ReplicaDamaged = declare(Kind{
		ID: "replica-damaged", Scope: ScopeBroker,
		Meaning: "a replica has lost or corrupt records that are not repaired yet",
		Remedy: "Start the other replicas, from which the broker repairs it. If none has the records, give them " +
			"up with `highwater topic delete-records`.",
		Page: "guide.md#safe-stops",
		alert: Alert{
			Name: "HighwaterPartitionsDamaged", Critical: true,
			Expr:    "sum without (found) (highwater_partitions_offline) > 0",
			Summary: "{{ $value }} partitions on {{ $labels.instance }} have lost or corrupt data",
		},
	})
	ReplicaMismatch = declare(Kind{
		ID: "replica-mismatch", Scope: ScopeBroker,
		Meaning: "two intact replicas have different committed records",
		Remedy: "Keep both data directories. Remove the wrong replica with `highwater cluster reassign`, and " +
			"then add it again.",
		Page: "guide.md#safe-stops",
		alert: Alert{
			For: "0s", Critical: true,
			Expr: "sum without (shard) (highwater_replica_mismatches_total) > 0",
		},
	})
	CoordinatorStopped = declare(Kind{
		ID: "coordinator-stopped", Scope: ScopeBroker,
		Meaning: "a coordinator cannot replay a record of its internal topic",
		Remedy: "Run the release that wrote the record. As a last resort, `highwater topic delete` gives up all " +
			"state in that internal topic.",
		Page:  "guide.md#safe-stops",
		alert: Alert{Critical: true},
	})
	MetadataReadOnly = declare(Kind{
		ID: "metadata-log-read-only", Scope: ScopeBroker,
		Meaning: "a broker cannot append to its metadata log",
		Remedy: "Check the disk and the broker's log. Run `highwater backup create` before you restart a " +
			"standalone broker, which may refuse to start.",
		Page:  "guide.md#safe-stops",
		alert: Alert{Critical: true},
	})
	TransactionsEnded = declare(Kind{
		ID: "transactions-ended", Scope: ScopeBroker,
		Meaning: "in the last 30s, a leader has ended transactions after a loss of records",
		Remedy: "Restart these producers, and check whether their last transactions are complete. The broker's " +
			"log lists them all.",
		Page: "guide.md#safe-stops",
		alert: Alert{
			For: "0s", Critical: true,
			Expr:    "max_over_time(highwater_finding{finding=\"transactions-ended\"}[15m]) > 0",
			Summary: "{{ $labels.instance }} has ended transactions after a loss of records",
		},
	})
	DeadLettersBlocked = declare(Kind{
		ID:      "dead-letters-blocked",
		Meaning: "a share group cannot write to its dead-letter topic, and will stall",
		Remedy:  "Repair the dead-letter topic, or name another one with `highwater group config`.",
		Page:    "../using/share-groups.md#a-blocked-dead-letter-topic",
	})
	CanaryFailing = declare(Kind{
		ID:      "canary-failing",
		Meaning: "a canary's writes, reads or connections have failed for 30s",
		Remedy: "Check the brokers that `highwater cluster status` names, and the network between them and the " +
			"canary.",
		Page:  "canary.md#in-cluster-status",
		alert: Alert{Name: "HighwaterCanaryReportsFailure", For: "1m", Critical: true},
	})
	CanaryViolation = declare(Kind{
		ID:      "canary-violation",
		Meaning: "a canary has found a record lost, duplicated, reordered or corrupted",
		Remedy: "Unless an unclean election or a deletion of records explains it, run `highwater debug bundle` " +
			"now and report it.",
		Page:  "canary.md#in-cluster-status",
		alert: Alert{Name: "HighwaterCanaryReportsViolation", For: "0s", Critical: true},
	})
)

// The findings about disks and remote storage.
var (
	DiskOffline = declare(Kind{
		ID: "disk-offline", Scope: ScopeBroker, Blocks: BlocksRollout,
		Meaning: "a running broker lacks a data directory or a shard, with or without replicas on it",
		Remedy: "Mount the disk. If it is lost, stop the broker, mount a new one and run `highwater storage " +
			"replace DIR`. `highwater cluster log-dirs` lists the disks.",
		Page: "disks.md#several-disks",
	})
	DiskStalled = declare(Kind{
		ID: "disk-stalled", Scope: ScopeBroker,
		Meaning: "a disk has not completed a read or write for 10s",
		Remedy: "Check the device and the kernel log. Partitions move to other in-sync replicas when they are " +
			"written; the others wait for the disk.",
		Page:  "disks.md",
		alert: Alert{Critical: true},
	})
	DiskFull = declare(Kind{
		ID: "disk-full", Scope: ScopeBroker,
		Meaning: "a disk is full, so its leaders hand over to replicas that have room, and its followers fall behind",
		Remedy:  "Free or add space, or delete records or topics. The replicas then catch up by themselves.",
		Page:    "disks.md#full-disk",
		alert: Alert{
			Critical: true, Expr: "max without (store) (highwater_disk_full) == 1",
			Summary: "A disk of {{ $labels.instance }} is full",
		},
	})
	DirectoryUnused = declare(Kind{
		ID: "directory-unused", Scope: ScopeBroker,
		Meaning: "a directory of log.dirs has no shard",
		Remedy:  "To use it, raise or unset num.shards and restart the broker.",
		Page:    "disks.md#add-a-disk-or-cores",
	})
	ShardDamaged = declare(Kind{
		ID: "shard-damaged", Scope: ScopeBroker,
		Meaning: "a shard cannot be recovered, and waits to be rebuilt",
		Remedy: "The broker rebuilds it once other brokers lead all its partitions. For those that have no other " +
			"copy, restore the files and restart the broker, or give them up with `highwater storage replace DIR " +
			"--shard N`.",
		Page:  "disks.md#damaged-shard",
		alert: Alert{Critical: true},
	})
	StoreReadOnly = declare(Kind{
		ID: "store-read-only", Scope: ScopeBroker,
		Meaning: "a write has failed, and the store reopens once its disk works",
		Remedy: "The broker reopens it once the disk accepts writes. If this lasts, check the file that its log " +
			"names, and the disk and its mount with `highwater doctor`.",
		Page: "disks.md#write-errors",
		alert: Alert{
			Name: "HighwaterDiskFailed", For: "0s", Critical: true,
			Expr:    "max without (store) (highwater_disk_failed) == 1",
			Summary: "A disk of {{ $labels.instance }} has failed",
		},
	})
	StoreFailed = declare(Kind{
		ID: "store-failed", Scope: ScopeBroker,
		Meaning: "a store keeps failing, and the broker reopens it less and less often",
		Remedy: "The broker keeps trying, at growing intervals. Check the error in its log. If the disk is " +
			"faulty, stop the broker, mount a new disk, and run `highwater storage replace DIR`.",
		Page:  "disks.md#write-errors",
		alert: Alert{Critical: true},
	})
	StoreMissing = declare(Kind{
		ID: "store-missing", Scope: ScopeBroker, Blocks: BlocksRestart,
		Meaning: "a data directory no longer holds the files that a running broker has open",
		Remedy: "Do not restart other brokers, because this copy may be gone. If the directory was moved, " +
			"unmounted or covered by a mount, undo that. If it was deleted, stop the broker and replace the disk.",
		Page:  "disks.md#replace-a-disk",
		alert: Alert{For: "1m", Critical: true},
	})
	FileInaccessible = declare(Kind{
		ID: "file-inaccessible", Scope: ScopeBroker,
		Meaning: "permissions, a mount or a lack of resources keep a broker from a file",
		Remedy: "Alone, this is no sign of damage: the broker continues by itself. Its log has the system's error. " +
			"Check owner and permissions, the mount, the open file limit and the free memory.",
		Page: "disks.md#inaccessible-files",
	})
	RemoteStorageFailing = declare(Kind{
		ID:      "remote-storage-failing",
		Meaning: "tiered storage cannot upload, delete or read objects",
		Remedy: "Check the object store and the brokers' credentials before the local disks fill. `highwater " +
			"cluster status` gives the cause.",
		Page: "tiered-storage.md#monitor",
		alert: Alert{
			For:     "5m",
			Expr:    "sum without (shard) (highwater_tier_problems) > 0",
			Summary: "{{ $labels.instance }} cannot upload, delete or read objects in remote storage",
		},
	})
)

// The findings about mirrors.
var (
	MirrorFailing = declare(Kind{
		ID: "mirror-failing", Scope: ScopeBroker,
		Meaning: "a mirror has failed to copy a partition for 5s",
		Remedy:  "`highwater mirror status` shows every cause and its remedy.",
		Page:    "mirroring.md#when-something-goes-wrong",
		alert:   Alert{For: "5m"},
	})
	MirrorStopped = declare(Kind{
		ID: "mirror-stopped", Scope: ScopeBroker,
		Meaning: "a mirror has stopped copying a partition",
		Remedy:  "`highwater mirror status` shows every cause and its remedy.",
		Page:    "mirroring.md#when-something-goes-wrong",
		alert: Alert{
			Name: "HighwaterMirrorIncomplete", For: "5m", Critical: true,
			Expr:    "sum by (job, mirror) (highwater_mirror_stopped_partitions or highwater_mirror_problems) > 0",
			Summary: "Mirror {{ $labels.mirror }} cannot copy everything",
		},
	})
	MirrorCredentialsExpired = declare(Kind{
		ID: "mirror-credentials-expired", Scope: ScopeBroker,
		Meaning: "a certificate or token that a mirror needs for its next connection has expired",
		Remedy:  "Give the mirror a new one with `highwater mirror alter`. Only its open connections still work.",
		Page:    "mirroring.md",
		alert:   Alert{Critical: true},
	})
	FailbackUnfinished = declare(Kind{
		ID:      "failback-unfinished",
		Meaning: "a failback has made topics read-only, and has not truncated them",
		Remedy:  "Repeat `highwater mirror failback`, or add --cancel.",
		Page:    "mirroring.md#when-something-goes-wrong",
		alert:   Alert{For: "15m"},
	})
)

// The findings about what a broker needs for its next connection and its next start.
var (
	CertificateExpired = declare(Kind{
		ID: "certificate-expired", Scope: ScopeBroker, Blocks: BlocksRestart,
		Meaning: "a certificate that a listener's next connection needs has expired, or is not valid yet",
		Remedy: "Replace it in its file, or correct the clock. The broker needs no restart, and only its open " +
			"connections still work.",
		Page:  "monitoring.md#the-next-connection-and-the-next-start",
		alert: Alert{For: "0s", Critical: true},
	})
	CertificateRejected = declare(Kind{
		ID: "certificate-rejected", Scope: ScopeBroker, Blocks: BlocksRestart,
		Meaning: "a new connection between two brokers fails, because one rejects the certificate of the other",
		Remedy: "Check both brokers' certificates and truststores. Add a new authority to every truststore " +
			"before any broker uses it.",
		Page:  "monitoring.md#the-next-connection-and-the-next-start",
		alert: Alert{Critical: true},
	})
	CertificateReloadFailing = declare(Kind{
		ID: "certificate-reload-failing", Scope: ScopeBroker, Blocks: BlocksRestart,
		Meaning: "a broker cannot read or use its TLS files, and keeps the previous ones",
		Remedy:  "Repair the files before the certificate in use expires.",
		Page:    "security.md",
		alert:   Alert{For: "5m"},
	})
	SigningKeysFailing = declare(Kind{
		ID: "signing-keys-failing", Scope: ScopeBroker, Blocks: BlocksRestart,
		Meaning: "a broker cannot fetch the keys that sign OAuth tokens",
		Remedy: "Check the identity provider. Only tokens that are signed with a known key are accepted " +
			"meanwhile, and a broker that restarts knows none.",
		Page:  "security.md",
		alert: Alert{For: "5m"},
	})
	NextStartFailing = declare(Kind{
		ID: "next-start-failing", Scope: ScopeBroker, Blocks: BlocksRestart,
		Meaning: "with the files as they are now, a broker would not start, or would lack its data",
		Remedy: "Do not restart the broker until the file or the mount is repaired. `highwater config check " +
			"FILE` lists the errors of a configuration.",
		Page:  "monitoring.md#the-next-connection-and-the-next-start",
		alert: Alert{For: "15m"},
	})
	DNSFailing = declare(Kind{
		ID: "dns-failing", Scope: ScopeBroker,
		Meaning: "a broker's name servers do not resolve the names of other brokers",
		Remedy:  "Check the name servers. The last known addresses stay in use meanwhile.",
		alert:   Alert{Name: "HighwaterDNSFailing", For: "5m"},
	})
	WrongBroker = declare(Kind{
		ID: "wrong-broker-at-address", Scope: ScopeBroker,
		Meaning: "another broker, or one of another cluster, responds at a broker's address",
		Remedy:  "Check controller.quorum.voters and the name servers. The broker keeps dialing.",
		alert:   Alert{For: "5m"},
	})
)

// The findings about a broker's resources.
var (
	PoolFull = declare(Kind{
		ID: "pool-full", Scope: ScopeBroker,
		Meaning: "a client is refused, because a pool of memory, connections or groups is full",
		Remedy: "Each pool has its own remedy, which 'highwater cluster status' and the broker's log name. If the " +
			"pool is not full, the client has reached principal.max.pool.percent: see docs/operating/quotas.md.",
		Page: "quotas.md#shared-pools",
	})
	ConnectionsExhausted = declare(Kind{
		ID: "connections-exhausted", Scope: ScopeBroker,
		Meaning: "a broker rejects connections, usually because its open file limit is too low",
		Remedy: "Raise the broker's open file limit (ulimit -n, or LimitNOFILE in the systemd unit). If far more " +
			"connections are open than the cluster needs, check that only brokers can reach the inter-broker " +
			"listener.",
	})
	RemoteStorageUnusable = declare(Kind{
		ID:      "remote-storage-unusable",
		Scope:   ScopeBroker,
		Meaning: "a broker that leads no partition cannot use the object store, so it would fail as a leader",
		Remedy:  "Check the object store and this broker's credentials. `highwater cluster status` gives the cause.",
		Page:    "tiered-storage.md#monitor",
	})
	LogBlocked = declare(Kind{
		ID: "log-output-blocked", Scope: ScopeBroker,
		Meaning: "a broker cannot write to its standard error",
		Remedy:  "Check the process or the file system that receives the broker's standard error.",
		Page:    "monitoring.md#logs",
	})
)

// The warnings.
var (
	CredentialsExpiring = declare(Kind{
		ID: "credentials-expiring", Scope: ScopeBroker, Warning: true,
		Meaning: "a certificate or a mirror's token expires soon",
		Remedy:  "Renew what `highwater cluster status` names, or remove an authority that is no longer used.",
		Page:    "monitoring.md#the-next-connection-and-the-next-start",
		alert:   Alert{For: "15m"},
	})
	FewReplicas = declare(Kind{
		ID: "topics-few-replicas", Warning: true, noAlert: true,
		Meaning: "topics have one replica, or fewer than default.replication.factor",
		Remedy:  "Add replicas with `highwater cluster reassign`, unless this is deliberate.",
	})
	TrashDegraded = declare(Kind{
		ID: "deleted-partitions-degraded", Warning: true, noAlert: true,
		Meaning: "partitions in the trash lack a leader or a replica",
		Remedy:  "Start the missing brokers, or purge these topics.",
		Page:    "undelete.md",
	})
	ReplicasShareRack = declare(Kind{
		ID: "replicas-share-rack", Warning: true, noAlert: true,
		Meaning: "partitions could be spread better over the racks",
		Remedy:  "Run `highwater cluster rebalance --execute`.",
		Page:    "scaling.md#rebalance",
	})
	ShardsUneven = declare(Kind{
		ID: "shards-uneven", Warning: true, noAlert: true,
		Meaning: "a topic loads some cores and disks far more than others",
		Remedy:  "Rebalance, or move replicas between disks.",
		Page:    "disks.md#move-replicas-between-disks",
	})
	BrokerDrained = declare(Kind{
		ID: "broker-drained", Warning: true, noAlert: true,
		Meaning: "a running broker is empty and cordoned",
		Remedy:  "Remove the broker, or let it have replicas again.",
		Page:    "scaling.md",
	})
	RemoteOverwrites = declare(Kind{
		ID: "remote-storage-overwrites", Scope: ScopeBroker, Warning: true, noAlert: true,
		Meaning: "the object store ignores create-only writes",
		Remedy: "Two clusters that claim the same prefix at once can both write to it, until one reads the owner " +
			"again. Give each cluster a prefix of its own, or use a store that honors If-None-Match.",
		Page: "tiered-storage.md#what-an-s3-server-must-support",
	})
	ReaderHeldBack = declare(Kind{
		ID: "reader-held-back", Scope: ScopeBroker, Warning: true,
		Meaning: "the configured bandwidth leaves too little for consumers or replicas that are behind",
		Remedy: "If the link is faster than network.bandwidth.bytes.per.second says, raise that. Otherwise add " +
			"brokers, or let consumers read from followers.",
		Page:  "network.md#if-the-setting-is-wrong",
		alert: Alert{For: "5m"},
	})
	LinkSaturated = declare(Kind{
		ID: "link-saturated", Scope: ScopeBroker, Warning: true,
		Meaning: "replays, copies or uploads fill a broker's link, and commits wait for it",
		Remedy: "Set network.bandwidth.bytes.per.second to what the link carries, or lower it. `highwater doctor` " +
			"shows the interface's speed.",
		Page:  "network.md#if-the-setting-is-wrong",
		alert: Alert{For: "1m"},
	})
	CanarySilent = declare(Kind{
		ID: "canary-silent", Warning: true, noAlert: true,
		Meaning: "a canary has stopped reporting",
		Remedy:  "Start the canary, or delete its topic.",
		Page:    "canary.md#in-cluster-status",
	})
	CanaryUnprobed = declare(Kind{
		ID: "canary-unprobed", Warning: true, noAlert: true,
		Meaning: "a broker leads no partition of a canary's topic",
		Remedy:  "Check why the broker does not regain its leaderships.",
		Page:    "canary.md#in-cluster-status",
	})
	ChecksIncomplete = declare(Kind{
		ID: "checks-incomplete", Warning: true,
		Meaning: "a request of a check has failed or was denied, so a finding may be missing",
		Remedy:  "Run `highwater cluster status`, which names the checks. Grant any permission that is missing.",
		Page:    "authorization.md",
		alert:   Alert{For: "15m"},
	})
)

// The reasons against a restart, besides NoController, DuplicateBroker and the kinds with BlocksRestart.
var (
	RestartLosesQuorum = declare(Kind{
		ID: "restart-loses-quorum", Scope: ScopeRestart,
		Meaning: "too few other voters are healthy",
		Remedy:  "Start the other voters, and wait until they have caught up.",
	})
	RestartUnderMinISR = declare(Kind{
		ID: "restart-under-min-isr", Scope: ScopeRestart,
		Meaning: "partitions would be below min.insync.replicas until other replicas catch up",
		Remedy:  "Wait for the other replicas.",
	})
	RestartNoSpare = declare(Kind{
		ID: "restart-without-spare-replica", Scope: ScopeRestart,
		Meaning: "partitions have no more replicas than min.insync.replicas",
		Remedy:  "Add a replica with `highwater cluster reassign`. Waiting does not help.",
	})
)
