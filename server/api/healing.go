package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// The tagged fields of self-healing (ADR 0086). Numbers are int64 unless stated, and lists and strings are compact.
const (
	// tagHealing, in the response to DescribeQuorum, with note = kind broker:int32 count:int32 detail unix_ms:
	//
	//	note moves:int32 move_bytes [note] [note]
	tagHealing = 10_087
	// tagTraffic is empty in a DescribeLogDirs request. Each partition of the response then has one:
	//
	//	write_rate read_rate
	tagTraffic = 10_088
)

func writeTraffic(w *wire.Writer, t event.Traffic) {
	w.Int64(t.WriteRate)
	w.Int64(t.ReadRate)
}

func readTraffic(r *wire.Reader) event.Traffic {
	return event.Traffic{WriteRate: r.Int64(), ReadRate: r.Int64()}
}

// RequestTraffic makes req ask for the traffic of each replica.
func RequestTraffic(req *kmsg.DescribeLogDirsRequest) { req.UnknownTags.Set(tagTraffic, nil) }

func setTraffic(tags *kmsg.Tags, t event.Traffic) {
	w := wire.NewWriter(nil)
	writeTraffic(w, t)
	tags.Set(tagTraffic, w.Bytes())
}

// Traffic returns the traffic of a replica, or zero if the broker has not reported it.
func Traffic(p *kmsg.DescribeLogDirsResponseDirTopicPartition) event.Traffic {
	field, ok := tagged(&p.UnknownTags, tagTraffic, 16)
	if !ok {
		return event.Traffic{}
	}
	return readTraffic(wire.NewReader(field))
}

func setHealing(tags *kmsg.Tags, s *event.HealingStatus) {
	if s == nil {
		return
	}
	w := wire.NewWriter(nil)
	write := func(n event.HealingNote) {
		w.CompactString(n.Kind)
		w.Int32(int32(n.Broker))
		w.Int32(n.Count)
		w.CompactString(n.Detail)
		w.Int64(n.AtMs)
	}
	write(s.Paused)
	w.Int32(s.Moves)
	w.Int64(s.MoveBytes)
	for _, notes := range [][]event.HealingNote{s.Waits, s.Actions} {
		w.CompactArray(len(notes))
		for _, n := range notes {
			write(n)
		}
	}
	tags.Set(tagHealing, w.Bytes())
}

// Healing returns the status of self-healing, or nil if the active controller has not reported any.
func Healing(resp *kmsg.DescribeQuorumResponse) *event.HealingStatus {
	r := wire.NewReader([]byte(taggedString(&resp.UnknownTags, tagHealing)))
	read := func() event.HealingNote {
		return event.HealingNote{
			Kind: r.CompactString(), Broker: event.NodeID(r.Int32()), Count: r.Int32(), Detail: r.CompactString(),
			AtMs: r.Int64(),
		}
	}
	s := &event.HealingStatus{Paused: read(), Moves: r.Int32(), MoveBytes: r.Int64()}
	for _, notes := range []*[]event.HealingNote{&s.Waits, &s.Actions} {
		for range r.CompactArray(18) {
			*notes = append(*notes, read())
		}
	}
	if r.Err() != nil {
		return nil
	}
	return s
}
