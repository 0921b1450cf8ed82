package fault

// These profiles add consumer groups. None of their faults destroys durable data.
const (
	Groups        = "groups"
	GroupsCluster = "groups-clusters"
)

// GroupPartitions is the partition count of the topic to which groups subscribe.
const GroupPartitions = 3
