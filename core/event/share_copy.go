package event

// MaxCopiedShareOffsets limits the offsets of a CopyShareOffsets request.
const MaxCopiedShareOffsets = 500

// CopyShareOffsets gives a share group the start offsets that it has in a mirror's source or in a backup.
// It must be sent to the group's coordinator, which creates the group if necessary. It fails with
// CodeIllegalGeneration unless the mirror has the given revision. After other errors, some offsets may be stored.
//
//wire:operation
type CopyShareOffsets struct {
	Group    string              `wire:"1"`
	Mirror   string              `wire:"2"`
	Revision int64               `wire:"3"`
	Offsets  []CopiedShareOffset `wire:"4"`
}

// CopiedShareOffset is the lowest unfinished offset in a partition that the mirror writes.
type CopiedShareOffset struct {
	Topic     UUID  `wire:"1"` // in this cluster
	Partition int32 `wire:"2"`
	Start     int64 `wire:"3"`
}

// Descriptor implements Request.
func (r *CopyShareOffsets) Descriptor() Descriptor { return GroupID(r.Group).Descriptor() }

// CoordinatorKey implements KeyedRequest.
func (r *CopyShareOffsets) CoordinatorKey() string { return r.Group }

// ErrorReply implements Rejectable.
func (*CopyShareOffsets) ErrorReply(f Failure) Body { return failed(&AdminReply{}, f) }
