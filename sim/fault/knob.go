package fault

// Knob identifies the random numbers from which one group of a plan's settings is drawn. A new group gets its own Knob,
// so that it changes nothing else that a seed generates.
type Knob uint64

// The numeric values determine what each seed generates, so they never change. They are in ascending order.
const (
	KnobHeader            Knob = 0 // disks, network, stores, topics and clients
	KnobDirectWrites      Knob = 1
	KnobConcurrentWrites  Knob = 2
	KnobReads             Knob = 30 // the index and the cache
	KnobCompaction        Knob = 35
	KnobSnapshotPiece     Knob = 36
	KnobCompactionPace    Knob = 37
	KnobGroupFaults       Knob = 39
	KnobTransactions      Knob = 40
	KnobTransactionFaults Knob = 41
	KnobFaultTarget       Knob = 42 // the coordinator at which faults are aimed
	KnobOutage            Knob = 72
	KnobOutageFaults      Knob = 73
	KnobBudgets           Knob = 74
	KnobValidation        Knob = 75
	KnobPolicies          Knob = 100
	KnobOversizedBatches  Knob = 101
	KnobErasure           Knob = 105
	KnobOperator          Knob = 107
	KnobTiering           Knob = 130
	KnobTierToggles       Knob = 131
	KnobTierManifest      Knob = 132
	KnobTieredTopic       Knob = 133
	KnobMirror            Knob = 140
	KnobTierOutages       Knob = 151
	KnobPools             Knob = 168
	KnobProducePace       Knob = 177
	KnobBackup            Knob = 181
	KnobBackupClient      Knob = 182
	KnobRetain            Knob = 185
	KnobHealing           Knob = 186
	KnobChangesPerStep    Knob = 191
	KnobEconomies         Knob = 211
	KnobLazyWatermarks    Knob = 212
	KnobScripted          Knob = 213
	KnobRest              Knob = 220
	KnobSmallDisk         Knob = 221
	KnobReaders           Knob = 222
	KnobShape             Knob = 230 // whether a default seed is dense
	KnobDense             Knob = 231
	KnobDenseClients      Knob = 232
	KnobLargeSize         Knob = 1080
	KnobLargeHeader       Knob = 1081
	KnobLargeFaults       Knob = 1082
	KnobAged              Knob = 1090
)

// Rand returns the numbers of k for a seed.
func (k Knob) Rand(seed uint64) Rand { return NewRand(seed, streamKnobs, uint64(k)) }
