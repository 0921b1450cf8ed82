package world

import (
	"encoding/hex"
	"maps"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/store"
)

// Harm is what the damage of a run can have taken, beyond repair. Judges excuse that, and nothing else:
//
//	a block of a segment           its log, from the segment's first offset on
//	payload in a journal frame     the log that it belongs to, from the entry's first offset on
//	header of a journal frame      every log in it, and in the frame before it, whose copy it has; the broker may end
//	anything else, or of home      the broker may end, and any log may lack anything
//
// It is said by what lay there when it was damaged, not by what the broker makes of it.
type Harm struct {
	logs  map[harmedLog]int64 // the first offset that may be missing; looked up only
	ends  bool                // the broker may end itself
	whole bool                // nobody can tell what is gone
}

// harmedLog names a log as histories do.
type harmedLog struct {
	topic     string // its id, in hexadecimal digits
	partition int32
}

// Lacks tells whether the log may be called damaged, and from which offset on it may lack anything.
func (h *Harm) Lacks(topicID string, partition int32) (from int64, may bool) {
	if h == nil || h.whole {
		return 0, h != nil
	}
	from, may = h.logs[harmedLog{topicID, partition}]
	return from, may
}

// LacksLog is Lacks for a partition as the core names it.
func (h *Harm) LacksLog(tp event.TP) bool {
	_, may := h.Lacks(hex.EncodeToString(tp.Topic[:]), tp.Partition)
	return may
}

// HarmedAt reports whether the log of a partition may be called damaged, and some harm was done at the node.
func (w *World) HarmedAt(node int, tp event.TP) bool {
	return w.nodes[node].lacks && w.harm.LacksLog(tp)
}

// MayEnd reports whether a broker may end itself over the damage.
func (h *Harm) MayEnd() bool { return h != nil && (h.ends || h.whole) }

// HarmTo is harm to one log, from an offset on.
func HarmTo(topicID string, partition int32, from int64) *Harm {
	return &Harm{logs: map[harmedLog]int64{{topicID, partition}: from}}
}

// HarmToAnything is harm of which nobody can tell what it took.
func HarmToAnything() *Harm { return &Harm{whole: true} }

// clone is a copy of h, or a harm without anything.
func (h *Harm) clone() *Harm {
	if h == nil {
		return &Harm{logs: map[harmedLog]int64{}}
	}
	c := *h
	c.logs = maps.Clone(h.logs)
	return &c
}

func (h *Harm) add(tp event.TP, from int64) {
	at := harmedLog{hex.EncodeToString(tp.Topic[:]), tp.Partition}
	if was, ok := h.logs[at]; !ok || from < was {
		h.logs[at] = from
	}
}

// harms notes what damage at a spot takes. It is called before the damage is done.
func (n *node) harms(h *Harm, at spot) {
	switch f := at.file; {
	case f.Store == event.MetadataManager:
		h.whole = true
	case f.Kind == event.FileSegment:
		h.add(f.TP(), f.Base)
	case f.Kind == event.FileChunk:
		n.harmsFrame(h, at)
	default:
		h.whole = true
	}
}

// harmsFrame is harms for a block of the journal: it belongs to the newest frame that lies there.
func (n *node) harmsFrame(h *Harm, at spot) {
	data, _ := n.disk.Image(at.file)
	secret := store.Examine(smallFiles(n.disk, at.file.Store)).Hard.Super.Secret
	frames := journal.Scan(secret, []journal.ChunkImage{{Number: at.file.Base, Data: data}})
	for i := len(frames) - 1; i >= 0; i-- {
		f := &frames[i]
		from := f.Offset + int64(f.HeaderLen)
		switch {
		case at.off < f.Offset || at.off >= f.Offset+int64(f.Size()):
			continue
		case at.off < from:
			h.ends = true
			for _, e := range append(f.Entries, f.Copy...) {
				h.add(e.TP, e.Base)
			}
		default:
			for _, e := range f.Entries {
				if to := from + int64(e.Len); e.Kind.HasPayload() {
					if from < at.off+event.BlockSize && at.off < to {
						h.add(e.TP, e.Base)
					}
					from = to
				}
			}
		}
		return
	}
	h.whole = true // it was damaged before
}
