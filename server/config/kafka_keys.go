package config

import "strings"

// kafkaKey describes keys of Kafka that Highwater does not implement. A declared key takes precedence.
type kafkaKey struct {
	names  []string // patterns, in which * matches anything
	reason string
	// strict is set if operators rely on the key for safety or security. It is then an error, unless its value is empty
	// or matches one of the harmless patterns.
	strict   bool
	harmless []string
	// refused lists the values that are errors, for a key whose other values only tune Kafka.
	refused []string
}

const kafkaSecurity = "org.apache.kafka.common.security."

// kafkaKeys covers Kafka 4.4, and keys of earlier releases that remain in many files. The first match applies. A key
// may give a mere warning only if none of its values asks for a limit, a check, or the absence of a feature.
var kafkaKeys = []kafkaKey{
	{
		reason:  "fetch sessions cannot be turned off, and the memory budget limits their number",
		names:   strings.Fields(`max.incremental.fetch.session.cache.slots`),
		refused: strings.Fields(`0`),
	},
	{
		reason:   "reads of the object store have no limit of their own; give their clients a consumer_byte_rate quota",
		names:    strings.Fields(`remote.log.manager.fetch.max.bytes.per.second`),
		strict:   true,
		harmless: strings.Fields(`9223372036854775807`),
	},
	{
		reason: "Highwater manages its own threads, queues and buffers",
		names: strings.Fields(`*.purgatory.purge.interval.requests *.load.buffer.size *.append.linger.ms
			*.cached.buffer.max.bytes group.coordinator.threads group.coordinator.background.threads
			share.coordinator.threads num.replica.alter.log.dirs.threads queued.max.requests
			*.assignor.offload.enable
			max.request.partition.size.limit *.topic.compression.codec
			remote.log.manager.* remote.log.reader.* remote.log.index.*`),
	},
	{
		reason: "remote.storage.url enables tiered storage, and this key must agree with it",
		names:  []string{tieringSwitch},
	},
	{
		reason: "the kernel sizes socket buffers and backlogs",
		names: strings.Fields(`socket.send.buffer.bytes socket.receive.buffer.bytes
			replica.socket.receive.buffer.bytes socket.listen.backlog.size`),
	},
	{
		reason: "records are flushed before they are acknowledged",
		names: strings.Fields(`log.flush.offset.checkpoint.interval.ms log.flush.scheduler.interval.ms
			log.flush.start.offset.checkpoint.interval.ms replica.high.watermark.checkpoint.interval.ms`),
	},
	{
		reason: "followers fetch batches of any size without tuning",
		names: strings.Fields(`replica.fetch.backoff.ms replica.fetch.max.bytes replica.fetch.min.bytes
			replica.fetch.response.max.bytes replica.fetch.wait.max.ms replica.socket.timeout.ms
			follower.fetch.last.tiered.offset.enable`),
	},
	{
		reason: "Highwater has its own fixed timeouts and intervals",
		names: strings.Fields(`add.partitions.to.txn.*
			controller.quorum.election.* controller.quorum.fetch.* controller.quorum.request.timeout.ms
			controller.quorum.retry.backoff.ms controller.socket.timeout.ms *.quota.window.num
			*.quota.window.size.seconds group.consumer.regex.refresh.interval.ms
			initial.broker.registration.timeout.ms leader.imbalance.check.interval.seconds
			leader.imbalance.per.broker.percentage log.dir.failure.timeout.ms log.initial.task.delay.ms
			request.timeout.ms server.max.startup.time.ms socket.connection.setup.*
			transaction.*.cleanup.interval.ms unclean.leader.election.interval.ms
			sasl.oauthbearer.jwks.endpoint.retry.* remote.fetch.max.wait.ms remote.list.offsets.request.timeout.ms
			early.start.listeners`),
	},
	{
		reason: "snapshots keep the metadata log short without tuning",
		names:  strings.Fields(`metadata.log.max.* metadata.log.segment.* metadata.max.* internal.metadata.*`),
	},
	{
		reason: "metrics are served at /metrics on http.listener",
		names: strings.Fields(`metric.reporters metrics.* kafka.metrics.* auto.include.jmx.reporter
			controller.performance.* telemetry.max.bytes`),
	},
	{
		reason: "brokers use the controller listener for all traffic between them, and authenticate with certificates",
		names: strings.Fields(`control.plane.listener.name sasl.mechanism.controller.protocol
			sasl.mechanism.inter.broker.protocol sasl.client.* sasl.login.* sasl.oauthbearer.assertion.*
			sasl.oauthbearer.client.* sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.scope*
			sasl.oauthbearer.token.endpoint.url ssl.endpoint.identification.algorithm`),
	},
	{
		reason: "TLS uses unencrypted PEM files, and ssl.enabled.protocols selects its versions",
		names:  strings.Fields(`ssl.key.password ssl.keystore.password ssl.truststore.password ssl.protocol`),
	},
	{
		reason: "TLS uses no Java providers, and verifies certificates against ssl.truststore.location",
		names: strings.Fields(`ssl.keymanager.algorithm ssl.trustmanager.algorithm ssl.provider
			ssl.secure.random.implementation`),
		strict:   true,
		harmless: strings.Fields(`SunX509 NewSunX509 X509 PKIX SunJSSE SHA1PRNG NativePRNG* DRBG`),
	},
	{
		reason:   "a reloaded certificate may always have other names",
		names:    strings.Fields(`ssl.allow.dn.changes ssl.allow.san.changes`),
		strict:   true,
		harmless: strings.Fields(`true`),
	},
	{
		reason:   "it is always enabled",
		names:    strings.Fields(`controlled.shutdown.enable transaction.partition.verification.enable`),
		strict:   true,
		harmless: strings.Fields(`true`),
	},
	{
		reason:   "the classic, consumer and streams protocols are always enabled, and each client chooses its own",
		names:    strings.Fields(`group.coordinator.rebalance.protocols`),
		strict:   true,
		harmless: strings.Fields(`*consumer*streams* *streams*consumer*`),
	},
	{
		reason: "Kafka 4 no longer has it",
		names: strings.Fields(`zookeeper.* broker.id.generation.enable reserved.broker.max.id
			inter.broker.protocol.version log.message.format.version log.message.downconversion.enable
			offsets.commit.required.acks controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms
			password.encoder.* group.coordinator.new.enable group.share.enable`),
	},
	{
		reason: "share groups keep their state in __consumer_offsets, so the offsets.topic keys apply",
		names:  strings.Fields(`share.coordinator.* group.share.initialize.retry.interval.ms`),
	},
	{
		reason: "the feature that it tunes is not implemented",
		names: strings.Fields(`remote.log.metadata.* remote.log.storage.manager.* delegation.token.expiry.*
			delegation.token.max.lifetime.ms sasl.kerberos.* unstable.*`),
	},
	{
		reason: "Highwater cannot load Java plug-ins, and behaves like the built-in one",
		names: strings.Fields(`alter.config.policy.class.name create.topic.policy.class.name
			client.quota.callback.class principal.builder.class
			sasl.server.callback.handler.class sasl.oauthbearer.jwt.validator.class ssl.engine.factory.class
			security.providers group.streams.*.plugin.class group.share.assignors group.share.*.class.name`),
		strict: true,
		harmless: []string{
			kafkaSecurity + "authenticator.DefaultKafkaPrincipalBuilder", kafkaSecurity + "ssl.DefaultSslEngineFactory",
			kafkaSecurity + "oauthbearer.DefaultJwtValidator", kafkaSecurity + "oauthbearer.BrokerJwtValidator",
			kafkaSecurity + "oauthbearer.*OAuthBearerValidatorCallbackHandler",
			"org.apache.kafka.server.share.*.Default*", "simple",
		},
	},
	{
		reason: "values are not substituted; use HIGHWATER_ environment variables",
		names:  strings.Fields(`config.providers*`),
		strict: true,
	},
	{
		reason:   "sasl.enabled.mechanisms is enough, and 'highwater user' manages the users",
		names:    []string{jaasConfig},
		strict:   true,
		harmless: []string{scramModule + "*", oauthModule + "*"}, // jaas.go checks the options of the latter
	},
	{
		reason: "keys and certificates come from ssl.keystore.location and ssl.truststore.location",
		names:  strings.Fields(`ssl.keystore.key ssl.keystore.certificate.chain ssl.truststore.certificates`),
		strict: true,
	},
	{
		reason: "cipher suites cannot be chosen; ssl.enabled.protocols=TLSv1.3 allows only modern ones",
		names:  strings.Fields(`ssl.cipher.suites`),
		strict: true,
	},
	{
		reason:   "use max.connection.rate.per.ip or an IP quota",
		names:    strings.Fields(`max.connection.creation.rate`),
		strict:   true,
		harmless: strings.Fields(`2147483647`),
	},
	{
		reason:   "compacted topics are always compacted",
		names:    strings.Fields(`log.cleaner.enable`),
		strict:   true,
		harmless: strings.Fields(`true`),
	},
	{
		reason:   "add voters with 'highwater cluster add-voter'",
		names:    strings.Fields(`controller.quorum.auto.join.enable`),
		strict:   true,
		harmless: strings.Fields(`false`),
	},
	{
		reason: "use listeners and advertised.listeners",
		names:  strings.Fields(`port host.name advertised.port advertised.host.name`),
		strict: true,
	},
	{
		reason:   "use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms",
		names:    strings.Fields(`log.message.timestamp.difference.max.ms`),
		strict:   true,
		harmless: strings.Fields(`9223372036854775807`),
	},
	{
		reason: "the feature is not implemented",
		names: strings.Fields(`delegation.token.secret.key delegation.token.master.key
			transaction.two.phase.commit.enable`),
		strict:   true,
		harmless: strings.Fields(`false`),
	},
}
