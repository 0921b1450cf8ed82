package event

// ResourceDeletedTopic is the config resource type of the topics in the trash, a Highwater extension (ADR 0080).
const ResourceDeletedTopic int8 = 112

// DiskFull tells the metadata manager that a shard is still waiting for free disk space. The shard repeats it.
type DiskFull struct{}

func (*DiskFull) body() {}
