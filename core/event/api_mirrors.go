package event

// This file defines the operations on mirrors (docs/internals/design/recovery.md#mirrors). They fail with
// CodeResourceNotFound if the mirror does not exist. Package metadata names the states and the configs.

// CreateMirror creates a mirror, or fails with CodeDuplicateResource.
//
//wire:operation
type CreateMirror struct {
	controllerOperation `wire:"-"`

	Mirror  string        `wire:"1"`
	State   string        `wire:"2"` // running, paused or restoring
	Configs []ConfigEntry `wire:"3"` // Those that are Null are left unset.
	// A failback presets MirrorStatus.SourceCluster and MirrorCopied.Owned.
	SourceCluster string `wire:"4"`
	Owned         []byte `wire:"5"`
	ValidateOnly  bool   `wire:"6"`
}

// AlterMirror changes the configs of a mirror, pauses it or resumes it.
//
//wire:operation
type AlterMirror struct {
	controllerOperation `wire:"-"`

	Mirror       string        `wire:"1"`
	State        string        `wire:"2"` // running or paused, which withdraws a promotion; "" keeps the state
	Configs      []ConfigEntry `wire:"3"` // Those that are Null are deleted.
	ValidateOnly bool          `wire:"4"`
}

// PromoteMirror makes the topics of a mirror writable, once they have everything from an idle source. The
// response does not wait for that.
//
//wire:operation
type PromoteMirror struct {
	controllerOperation `wire:"-"`

	Mirror        string `wire:"1"`
	Force         bool   `wire:"2"` // promotes at once, whatever the source has
	QuietPeriodMs int64  `wire:"3"` // replaces the config promotion.quiet.period.ms, unless it is 0
	ValidateOnly  bool   `wire:"4"`
	// Revision, unless it is 0, makes the request fail with CodeInvalidUpdateVersion if the mirror has another.
	Revision int64 `wire:"5"`
}

// PromoteTopic makes one topic of a mirror writable at once, whatever its source has.
//
//wire:operation
type PromoteTopic struct {
	controllerOperation `wire:"-"`

	Mirror       string `wire:"1"`
	Topic        string `wire:"2"`
	ValidateOnly bool   `wire:"3"`
}

// DeleteMirror deletes a mirror that has been promoted or has no topics.
//
//wire:operation
type DeleteMirror struct {
	controllerOperation `wire:"-"`

	Mirror       string `wire:"1"`
	ValidateOnly bool   `wire:"2"`
}

// FailBack truncates a topic and makes it part of a mirror, in one metadata batch. It fails with
// CodeInvalidUpdateVersion if the topic has changed since the client planned the truncations.
//
//wire:operation
type FailBack struct {
	controllerOperation `wire:"-"`

	Topic  UUID   `wire:"1"`
	Origin Origin `wire:"2"` // The controller sets its MirrorID.
	// Partitions has one element for each partition, in order. Its Epoch must follow the current leader epoch.
	Partitions []Truncation `wire:"3"`
	// ValidateOnly also accepts a mirror that has yet to be created, and a topic without a fence.
	ValidateOnly bool `wire:"4"`
	// FenceEpoch is the Epoch of the topic's fence, which the failback removes.
	FenceEpoch int32 `wire:"5"`
}

// CreateMirrorTopic creates a topic that only the mirror in Origin may write. A client may send it for a restore. The
// other fields are as in CreateTopic.
//
//wire:operation
type CreateMirrorTopic struct {
	controllerOperation `wire:"-"`

	Name       string        `wire:"1"`
	Partitions int32         `wire:"2"`
	Replicas   int16         `wire:"3"`
	Configs    []ConfigEntry `wire:"4"`
	Origin     Origin        `wire:"5"`
	// Replace, unless it is zero, is the automatically created topic that has Name. It moves to the trash.
	Replace UUID `wire:"6"`
	Renamed bool `wire:"20"` // The source topic has another name, so the copy must not take its ID.
}

// Descriptor implements Request.
func (r *CreateMirrorTopic) Descriptor() Descriptor {
	d := r.controllerOperation.Descriptor()
	d.NeedsSpace = true
	return d
}

// ReportMirror stores the outcome of a round of the mirror's coordinator. It fails with CodeInvalidUpdateVersion unless
// the mirror still has Status.Revision. Only a broker can send it.
//
//wire:message
type ReportMirror struct {
	controllerOperation `wire:"-"`

	Mirror  string       `wire:"1"`
	Status  MirrorStatus `wire:"2"`
	Owned   *string      `wire:"3"` // replaces the stored MirrorCopied.Owned, unless it is nil
	Promote bool         `wire:"4"` // completes a promotion
}

// DescribeMirrors describes the named mirror, or all mirrors if the name is empty.
//
//wire:operation
type DescribeMirrors struct {
	Mirror string `wire:"1"`
}

// Descriptor implements Request.
func (*DescribeMirrors) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (*DescribeMirrors) ErrorReply(f Failure) Body { return failed(&DescribeMirrorsReply{}, f) }

// DescribeMirrorsReply is the response to DescribeMirrors.
//
//wire:message
type DescribeMirrorsReply struct {
	AdminReply `wire:"1"`
	Mirrors    []DescribedMirror `wire:"2"` // in name order
}

// DescribedMirror is a mirror as clients see it.
type DescribedMirror struct {
	Name       string           `wire:"1"`
	Definition MirrorDefinition `wire:"2"` // The configs that hold secrets are Null.
	Status     MirrorStatus     `wire:"3"`
	Topics     []MirrorTopic    `wire:"4"` // in name order
}

// MirrorTopic is a topic that a mirror has created, and that has not been promoted on its own.
type MirrorTopic struct {
	Name       string `wire:"1"`
	ID         UUID   `wire:"2"`
	Partitions int32  `wire:"3"`
}

// MaxDescribedOrigins limits the topics of a DescribeOrigins request.
const MaxDescribedOrigins = 100

// DescribeOrigins asks where topics were copied from. It fails with CodeUnknownTopicID if one does not exist.
//
//wire:operation
type DescribeOrigins struct {
	Topics []UUID `wire:"1"`
}

// Descriptor implements Request.
func (*DescribeOrigins) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (*DescribeOrigins) ErrorReply(f Failure) Body { return failed(&DescribeOriginsReply{}, f) }

// DescribeOriginsReply is the response to DescribeOrigins.
//
//wire:message
type DescribeOriginsReply struct {
	AdminReply `wire:"1"`
	Mirrored   []TopicOrigin `wire:"2"` // the topics that a mirror still writes
	Promoted   []TopicOrigin `wire:"3"` // the other topics that have an origin
}

// ReportBackup records that a backup is in progress or complete. It is always committed, so the broker that
// acknowledges it has current metadata.
//
//wire:operation
type ReportBackup struct {
	controllerOperation `wire:"-"`

	TimeMs    int64 `wire:"1"` // the present time, or that of a complete backup's cut, in Unix milliseconds
	Completed bool  `wire:"2"`
	// Partial is set by a backup in progress which knows that ACLs hide topics from it.
	Partial bool `wire:"3"`
}
