package interop

// tuning holds the settings that shorten the outage of a client when a broker goes silent. Each string is a list of
// properties for the client's driver.
type tuning struct {
	driver   string
	title    string // the client and its pinned version
	both     string // for producers and consumers
	producer string
	consumer string
	// These mean that no setting makes the client give up on its first bootstrap server. The tuned client then lists
	// the silent broker last.
	producerNeedsFirst, consumerNeedsFirst bool
}

var tunings = []tuning{
	{
		driver: "java", title: "Java 4.4.0",
		both: "request.timeout.ms=3000 socket.connection.setup.timeout.ms=2000",
	},
	{
		driver: "franz-go", title: "franz-go 1.22.4",
		both:     "RequestTimeoutOverhead=1s DialTimeout=2s MetadataMinAge=500ms",
		producer: "ProduceRequestTimeout=2s",
		consumer: "FetchMaxWait=1s",
	},
	{
		driver: "confluent-kafka", title: "librdkafka 2.16.0",
		both: "socket.timeout.ms=2000 socket.connection.setup.timeout.ms=2000",
	},
	{
		driver: "sarama", title: "sarama 1.62.0",
		both:     "Config.Net.ReadTimeout=2s Config.Net.DialTimeout=2s Config.Metadata.RefreshFrequency=1s",
		producer: "Config.Producer.Retry.Max=20",
		consumer: "Config.Consumer.Retry.Backoff=250ms Config.Consumer.Group.Rebalance.Retry.Backoff=250ms " +
			"Config.Metadata.Retry.Max=0",
	},
	{
		driver: "kafka-python", title: "kafka-python 3.0.13",
		both: "request_timeout_ms=3000",
	},
	{
		driver: "aiokafka", title: "aiokafka 0.15.0",
		both:     "request_timeout_ms=2000",
		producer: "enable_idempotence=True",
	},
	{
		driver: "kafkajs", title: "KafkaJS 2.2.4", producerNeedsFirst: true, consumerNeedsFirst: true,
		both:     `Kafka.requestTimeout=1000 Kafka.retry={"retries":0}`,
		producer: "producer.metadataMaxAge=1000",
		consumer: "consumer.metadataMaxAge=1000 consumer.maxWaitTimeInMs=500 consumer.rebalanceTimeout=2000 " +
			`consumer.heartbeatInterval=500 consumer.retry={"retries":0}`,
	},
	{
		driver: "kafka-go", title: "kafka-go 0.4.51",
		producer: "Writer.WriteTimeout=2s Transport.MetadataTTL=1s Transport.DialTimeout=2s",
		consumer: "Dialer.Timeout=1s ReaderConfig.MaxWait=3s ReaderConfig.CommitInterval=1s " +
			"ReaderConfig.JoinGroupBackoff=250ms ReaderConfig.RebalanceTimeout=2s",
		consumerNeedsFirst: true,
	},
}
