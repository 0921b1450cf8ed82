package metadata

import "github.com/highwater-log/highwater/core/event"

// Names of the configs of tiered storage (KIP-405, KIP-950).
const (
	RemoteURL             = "remote.storage.url"
	RemoteEndpoint        = "remote.storage.s3.endpoint"
	RemoteRegion          = "remote.storage.s3.region"
	RemoteInterval        = "remote.log.manager.task.interval.ms"
	RemoteCopyRate        = "remote.log.manager.copy.max.bytes.per.second"
	RemoteEnable          = "remote.storage.enable"
	RemoteCopyDisable     = "remote.log.copy.disable"
	RemoteDeleteOnDisable = "remote.log.delete.on.disable"
)

// tierConfigs returns the broker configs of tiered storage.
func tierConfigs() []ConfigDef {
	return []ConfigDef{
		{
			Name: RemoteURL, Type: event.ConfigTypeString, NotInKafka: true,
			Doc: "Where tiered topics are stored: s3://BUCKET/PREFIX or file:///DIRECTORY; empty for nowhere. " +
				"Use one value on all brokers and controllers.",
		},
		{
			Name: RemoteEndpoint, Type: event.ConfigTypeString, NotInKafka: true, URL: true,
			Doc: "URL of an S3-compatible server; empty for AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or else Amazon S3.",
		},
		{
			Name: RemoteRegion, Type: event.ConfigTypeString, NotInKafka: true,
			Doc: "Region of the bucket; empty for AWS_REGION, AWS_DEFAULT_REGION or else to ask the server.",
		},
		{
			Name: RemoteInterval, Type: event.ConfigTypeLong, Default: "30000", Rule: between(1, 24*hourMs),
			Doc: "How often a leader checks its tiered partitions for segments to upload or delete, in milliseconds.",
		},
		{
			Name: RemoteCopyRate, Type: event.ConfigTypeLong, Default: never, Rule: atLeast(1),
			Doc: "Limit on a broker's uploads to remote storage, divided equally among its shards.",
		},
	}
}
