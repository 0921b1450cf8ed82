package world

import (
	"encoding/hex"
	"maps"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/store"
)

// Damage is an upper bound on the data that a run's faults destroyed beyond repair. Checkers excuse only this:
//
//	damaged block             allowed consequence
//	segment                   its log may lose data from the segment's base offset
//	journal frame payload     its log may lose data from the entry's base offset
//	journal frame header      the same for every log in this frame and in the previous one, whose entries
//	                          the header repeats; the broker may halt
//	metadata or other files   any log may lose anything; the broker may halt
//
// The bound comes from the block's content at injection time, not from what the broker reports. A nil *Damage means
// no damage.
type Damage struct {
	logs      map[damagedLog]int64 // first offset that may be missing; never iterated
	mayHalt   bool
	unbounded bool // anything may be lost
}

// damagedLog identifies a log the way histories do.
type damagedLog struct {
	topic     string // topic ID in hex
	partition int32
}

// DamagedFrom reports whether a log may be damaged, and the first offset that may be missing. topicID is in hex.
func (h *Damage) DamagedFrom(topicID string, partition int32) (from int64, may bool) {
	if h == nil || h.unbounded {
		return 0, h != nil
	}
	from, may = h.logs[damagedLog{topicID, partition}]
	return from, may
}

// Affects reports whether the log of tp may be damaged.
func (h *Damage) Affects(tp event.TP) bool {
	_, may := h.DamagedFrom(hex.EncodeToString(tp.Topic[:]), tp.Partition)
	return may
}

// DamagedAt reports whether the log of tp may be damaged and the node's disk has unrepairable damage.
func (w *World) DamagedAt(node int, tp event.TP) bool {
	return w.nodes[node].damaged && w.damage.Affects(tp)
}

// MayHalt reports whether the damage allows a broker to halt.
func (h *Damage) MayHalt() bool { return h != nil && (h.mayHalt || h.unbounded) }

// LogDamage returns damage to one log, starting at offset from.
func LogDamage(topicID string, partition int32, from int64) *Damage {
	return &Damage{logs: map[damagedLog]int64{{topicID, partition}: from}}
}

// UnboundedDamage returns damage that may have destroyed anything.
func UnboundedDamage() *Damage { return &Damage{unbounded: true} }

// clone returns a copy of h, or an empty Damage if h is nil.
func (h *Damage) clone() *Damage {
	if h == nil {
		return &Damage{logs: map[damagedLog]int64{}}
	}
	c := *h
	c.logs = maps.Clone(h.logs)
	return &c
}

func (h *Damage) add(tp event.TP, from int64) {
	at := damagedLog{hex.EncodeToString(tp.Topic[:]), tp.Partition}
	if was, ok := h.logs[at]; !ok || from < was {
		h.logs[at] = from
	}
}

// addBlockDamage adds the data in a block to h. It must be called before the block is damaged.
func (n *node) addBlockDamage(h *Damage, at blockRef) {
	switch f := at.file; {
	case f.Store == event.MetadataManager:
		h.unbounded = true
	case f.Kind == event.FileSegment:
		h.add(f.TP(), f.Base)
	case f.Kind == event.FileChunk:
		n.addFrameDamage(h, at)
	default:
		h.unbounded = true
	}
}

// addFrameDamage is addBlockDamage for a journal block, which belongs to the newest frame covering it.
func (n *node) addFrameDamage(h *Damage, at blockRef) {
	data, _ := n.disk.Image(at.file)
	secret := store.Examine(readControlFiles(n.disk, at.file.Store)).Hard.Super.Secret
	frames := journal.Scan(secret, []journal.ChunkImage{{Number: at.file.Base, Data: data}})
	for i := len(frames) - 1; i >= 0; i-- {
		f := &frames[i]
		from := f.Offset + int64(f.HeaderLen)
		switch {
		case at.off < f.Offset || at.off >= f.Offset+int64(f.Size()):
			continue
		case at.off < from:
			h.mayHalt = true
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
	h.unbounded = true // no valid frame: the block was already damaged
}
