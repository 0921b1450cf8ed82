package event

// This file defines what a cluster stores about its mirrors and backups. Times are in Unix milliseconds.

// MirrorDefinition is the part of a mirror that an operator changes.
type MirrorDefinition struct {
	ID       int64         `wire:"1"` // tells the mirror from earlier ones with its name
	Revision int64         `wire:"2"` // increases with each change, and is at least ID
	State    string        `wire:"3"`
	Configs  []ConfigEntry `wire:"4"` // sorted by key
}

// MirrorStatus is the part of a mirror that its coordinator reports. Its texts are only for people.
type MirrorStatus struct {
	Revision int64    `wire:"1"` // of the definition that the coordinator had
	Problems []string `wire:"2"` // what cannot be mirrored
	Notes    []string `wire:"3"` // what is deliberately not mirrored
	Waiting  string   `wire:"4"` // why a promotion is not complete
	Quiet    bool     `wire:"5"` // the quiet period of a promotion has begun
	Copied   string   `wire:"6"` // MirrorCopied.Summary, or "" before the first copy at Revision
	// SourceCluster is the ID of the only cluster that the mirror copies from, or "" until it has reached one.
	SourceCluster string `wire:"7"`
	SourceEpoch   int32  `wire:"20"` // the highest leader epoch that has been seen in the mirrored topics of the source
}

// MirrorChange replaces those parts of a mirror that are not nil, or removes the mirror.
type MirrorChange struct {
	Name       string            `wire:"1"`
	Definition *MirrorDefinition `wire:"2"` // It is required for a new mirror.
	Status     *MirrorStatus     `wire:"3"`
	Owned      *string           `wire:"4"` // see MirrorCopied
	Remove     bool              `wire:"5"`
	Promotion  int32             `wire:"20"` // unless it is 0, the leader epoch that the mirror's topics start
}

// Origin records which source topic a mirror has created a topic for.
type Origin struct {
	Mirror    string   `wire:"1"`
	MirrorID  int64    `wire:"2"` // 0 if the topic has been promoted on its own
	Topic     UUID     `wire:"3"` // the ID of the source topic
	CreatedMs int64    `wire:"4"`
	Clusters  []string `wire:"5"` // IDs of the clusters that the records pass through, ending with the source
	// SourceEpoch is the highest leader epoch that the source topic was known to have at CreatedMs.
	SourceEpoch int32 `wire:"20"`
}

// SourceCluster returns the ID of the cluster that has o.Topic, or "" for the zero Origin.
func (o Origin) SourceCluster() string {
	if len(o.Clusters) == 0 {
		return ""
	}
	return o.Clusters[len(o.Clusters)-1]
}

// TopicOrigin is the origin of a local topic.
type TopicOrigin struct {
	Topic  UUID   `wire:"1"`
	Origin Origin `wire:"2"`

	// Only metadata records have the following fields. Their zero values change nothing.
	Copy      CopyState `wire:"20"`
	Promotion int32     `wire:"21"` // the leader epoch that the topic starts
}

// CopyState tells a topic apart from the one in another cluster that has the same clients, and may have the same ID. It
// outlasts a change of the origin.
type CopyState struct {
	RemoteID      UUID  `wire:"1"` // replaces the topic ID in remote storage, unless it is zero
	FirstEpoch    int32 `wire:"2"` // Lower leader epochs are those of other clusters.
	PromotedEpoch int32 `wire:"3"` // the leader epoch that the first promotion started, or 0
	MinEpoch      int32 `wire:"4"` // the leader epoch of new partitions
}

// FindOrigin returns the origin of a topic in list, or the zero Origin.
func FindOrigin(list []TopicOrigin, topic UUID) Origin {
	for _, o := range list {
		if o.Topic == topic {
			return o.Origin
		}
	}
	return Origin{}
}

// StopCause says why the copy of a partition cannot continue. The values are stored, and appear in JSON output.
type StopCause string

// Causes of a stop. A copy can resume after any but StopDiverged and StopTooLarge.
const (
	StopDeleted   StopCause = "deleted"   // the source has deleted records before they were copied
	StopCompacted StopCause = "compacted" // the source may have removed tombstones before they were copied
	StopRecreated StopCause = "recreated" // the source's topic has another ID
	StopDiverged  StopCause = "diverged"  // the source's log no longer has the records that were copied
	StopTooLarge  StopCause = "too-large" // a batch or an offset of the source exceeds a limit
	// StopHanging means that the copy has an open transaction which the source does not have, and so will never end.
	StopHanging StopCause = "hanging-transaction"
)

// FailureCause says why the last attempt to copy a partition failed. The values are stored, and appear in JSON output.
type FailureCause string

// Causes of a failure. The copy continues by itself once the cause has ended.
const (
	FailUnreachable FailureCause = "unreachable" // the source does not respond, or rejects the credentials
	FailDenied      FailureCause = "denied"      // the mirror's user lacks a permission
	FailUnavailable FailureCause = "unavailable" // the source has no leader that serves the partition
	FailMissing     FailureCause = "missing"     // the source does not have the topic
	FailChanged     FailureCause = "changed"     // a truncation or another topic ID has yet to be confirmed
	FailUnreadable  FailureCause = "unreadable"  // a batch is corrupt, or has an obsolete format
	FailMemory      FailureCause = "memory"      // a batch decompresses to more than the broker allows
	FailNoRoom      FailureCause = "no-room"     // the skipped offsets are too few for the abort markers
	FailTarget      FailureCause = "target"      // this cluster cannot append, or cannot read the checkpoints
)

// MirrorCheckpoint is what the leader of a mirrored partition reports about it. It is stored as a committed offset of
// the mirror's group. The log, not the checkpoint, determines where a copy continues.
type MirrorCheckpoint struct {
	Topic     UUID  `wire:"1"` // in this cluster
	Revision  int64 `wire:"2"` // of the mirror, as the leader knew it
	End       int64 `wire:"-"` // the offset after the last committed batch, which is the committed offset
	Epoch     int32 `wire:"3"` // the source's leader epoch before End, or -1
	SourceEnd int64 `wire:"4"` // the source's last known high watermark, or -1
	Started   bool  `wire:"5"` // the first offset of the copy is fixed
	Paused    bool  `wire:"6"` // the mirror was paused at Revision
	Settled   bool  `wire:"7"` // End is the end of the log, and no append is pending
	// Drained is set if the source had nothing after End and no open transaction, in the promotion of Revision.
	Drained bool           `wire:"8"`
	Open    bool           `wire:"9"`  // the copy was waiting for the source to end a transaction
	Skipped SkippedOffsets `wire:"10"` // the last offsets that the copy skipped because the source had deleted them
	// The source has removed no tombstone after End, unless delete.retention.ms has passed since SafeMs.
	SafeMs    int64     `wire:"11"`
	SyncedMs  int64     `wire:"12"` // estimates when the source last ended at End; 0 if unknown
	WrittenMs int64     `wire:"13"`
	State     string    `wire:"14"` // one of those in package mirror
	Cause     StopCause `wire:"15"` // "" unless the copy has stopped
	Reason    string    `wire:"16"` // describes a failure or a stop, for people
	// Floor is the epoch of the source's leader that has confirmed End, if Epoch is -1 and End is not 0, and otherwise
	// 0. An earlier leader of the source may lack the offsets below End without having been truncated.
	Floor int32 `wire:"17"`
	// Clean is the lowest offset below which a leader of the source had compacted its log when it served the copy. The
	// copy needs no tombstone below it. It is 0 if the source does not report that, as Kafka does not.
	Clean int64 `wire:"18"`
	// Failure is "" unless the state is failing.
	Failure FailureCause `wire:"19"`
}

// SkippedOffsets is the offsets [From, To).
type SkippedOffsets struct {
	From int64 `wire:"1"`
	To   int64 `wire:"2"`
}

// BackupStatus holds the times in the last ReportBackup of each kind, or 0.
type BackupStatus struct {
	AttemptedMs int64 `wire:"1"`
	CompletedMs int64 `wire:"2"`
}
