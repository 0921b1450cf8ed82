package store

// partitionSet holds the partitions of a store. It is the data that all components work on, and does no I/O.
type partitionSet struct {
	*env

	live          []*Partition       // sorted by TP
	deleted       []*pendingDeletion // oldest first
	unwritten     int64              // bytes of batches that are not yet in their segment files
	damageChanges uint64             // incremented whenever the damage of a partition changes
}
