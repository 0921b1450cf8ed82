package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// The tagged fields of self-healing (ADR 0086). Numbers are int64 unless stated, and lists and strings are compact.
const (
	// tagLoad, in BrokerHeartbeat:
	//
	//	flush_ns [[store_id] free size] [topic_id partition:int32 bytes write_rate read_rate]
	tagLoad = 10_086
	// tagHealing, in the response to DescribeQuorum, with note = kind broker:int32 count:int32 detail unix_ms:
	//
	//	note moves:int32 move_bytes [note] [note]
	tagHealing = 10_087
	// tagTraffic is empty in a DescribeLogDirs request. Each partition of the response then has one:
	//
	//	write_rate read_rate
	tagTraffic = 10_088
)

func setLoad(tags *kmsg.Tags, load *event.LoadReport) {
	if load == nil {
		return
	}
	w := wire.NewWriter(nil)
	w.Int64(int64(load.Flush))
	w.CompactArray(len(load.Disks))
	for _, d := range load.Disks {
		w.CompactArray(len(d.Stores))
		for _, id := range d.Stores {
			w.UUID(id)
		}
		w.Int64(d.Free)
		w.Int64(d.Size)
	}
	w.CompactArray(len(load.Partitions))
	for _, p := range load.Partitions {
		w.UUID(p.TP.Topic)
		w.Int32(p.TP.Partition)
		w.Int64(p.Bytes)
		writeTraffic(w, p.Traffic)
	}
	tags.Set(tagLoad, w.Bytes())
}

// taggedLoad returns nil if the field is absent or malformed.
func taggedLoad(tags *kmsg.Tags) *event.LoadReport {
	r := wire.NewReader([]byte(taggedString(tags, tagLoad)))
	if r.Len() == 0 {
		return nil
	}
	load := &event.LoadReport{Flush: event.Time(r.Int64())}
	for range r.CompactArray(17) {
		var d event.DiskLoad
		for range r.CompactArray(16) {
			d.Stores = append(d.Stores, r.UUID())
		}
		d.Free, d.Size = r.Int64(), r.Int64()
		load.Disks = append(load.Disks, d)
	}
	for range r.CompactArray(44) {
		load.Partitions = append(load.Partitions, event.PartitionLoad{
			TP: event.TP{Topic: r.UUID(), Partition: r.Int32()}, Bytes: r.Int64(), Traffic: readTraffic(r),
		})
	}
	if r.Err() != nil {
		return nil
	}
	return load
}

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
