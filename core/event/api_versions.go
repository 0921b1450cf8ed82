package event

// CodeRebootstrapRequired makes a client discard its metadata and reconnect to its bootstrap servers.
const CodeRebootstrapRequired Code = 129

// MetadataVersion is the level of the feature metadata.version that this release supports: Kafka's 3.9-IV0.
const MetadataVersion int16 = 21

// FixedFeatures returns the features that ApiVersions reports (KIP-584). Each has one level, which is therefore both
// supported and finalized.
func FixedFeatures() []Feature {
	return []Feature{
		{Name: "group.version", Min: 1, Max: 1},
		{Name: "kraft.version", Min: 1, Max: 1},
		{Name: "metadata.version", Min: MetadataVersion, Max: MetadataVersion},
		{Name: "share.version", Min: 2, Max: 2},
		{Name: "streams.version", Min: 1, Max: 1},
		{Name: "transaction.version", Min: 2, Max: 2},
	}
}

// CheckIdentity checks that a client has reached the broker that it expects. The response is an AdminReply.
type CheckIdentity struct {
	ClusterID string
	Node      NodeID
}

// Descriptor implements Request.
func (*CheckIdentity) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

func (*CheckIdentity) body() {}

// Reply returns the response of the given broker.
func (r *CheckIdentity) Reply(clusterID string, node NodeID) *AdminReply {
	if r.ClusterID != clusterID || r.Node != node {
		return &AdminReply{Code: CodeRebootstrapRequired}
	}
	return &AdminReply{}
}
