package metalog

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/wire"
)

// snapshotHeader builds the control batch that starts a snapshot (KIP-630).
func snapshotHeader(base int64, epoch int32, ms int64) record.Batch {
	w := wire.NewWriter(nil)
	w.Int16(0)
	w.Int64(ms) // LastContainedLogTimestamp
	w.Tags()
	return record.Control(record.ControlHeader, base, epoch, ms, w.Bytes())
}

func snapshotFooter(base int64, epoch int32, ms int64) record.Batch {
	w := wire.NewWriter(nil)
	w.Int16(0)
	w.Tags()
	return record.Control(record.ControlFooter, base, epoch, ms, w.Bytes())
}

// votersBatch builds a control batch with one VotersRecord.
func votersBatch(base int64, epoch int32, ms int64, e votersRecord) record.Batch {
	return record.Control(record.ControlVoters, base, epoch, ms, writeVoters(nil, e))
}

// votersRecord is the content of a VotersRecord.
type votersRecord struct {
	voters []event.Voter
	// rejoining lists nodes that were removed because they came back with a new directory. Recording them lets any
	// later leader add them again.
	rejoining []event.NodeID
}

// tagRejoining is a Highwater-specific tagged field of VotersRecord that holds the rejoining node IDs as int32s. The
// number is far above Kafka's tags.
const tagRejoining = 10_000

// writeVoters appends Kafka's VotersRecord version 0 (KIP-853), with one endpoint for each voter.
func writeVoters(dst []byte, e votersRecord) []byte {
	w := wire.NewWriter(dst)
	w.Int16(0)
	w.CompactArray(len(e.voters))
	for _, v := range e.voters {
		w.Int32(int32(v.Node))
		w.UUID(v.Directory)
		host, port := event.HostPort(v.Address)
		w.CompactArray(1)
		w.CompactString(event.PeerListener)
		w.CompactString(host)
		w.Uint16(port)
		w.Tags()
		w.Int16(0) // supported range of kraft.version
		w.Int16(1)
		w.Tags()
		w.Tags()
	}
	if len(e.rejoining) == 0 {
		w.Tags()
		return w.Bytes()
	}
	rejoining := wire.NewWriter(nil)
	for _, n := range e.rejoining {
		rejoining.Int32(int32(n))
	}
	w.Tags(wire.Tag{Number: tagRejoining, Data: rejoining.Bytes()})
	return w.Bytes()
}

// readVoters reads the value of a VotersRecord.
func readVoters(value []byte) (e votersRecord, err error) {
	const size = 4 + 16 + 1 + 6 + 1 // minimum encoded size of a voter, in bytes
	r := wire.NewReader(value)
	r.Int16()
	e.voters = make([]event.Voter, r.CompactArray(size))
	for i := range e.voters {
		v := &e.voters[i]
		v.Node, v.Directory = event.NodeID(r.Int32()), r.UUID()
		for range r.CompactArray(5) {
			r.CompactString()
			host, port := r.CompactString(), r.Uint16()
			if v.Address == "" && port != 0 {
				v.Address = event.Address(host, port)
			}
			r.SkipTags()
		}
		r.Int16()
		r.Int16()
		r.SkipTags()
		r.SkipTags()
	}
	for tag, field := range r.Tags() {
		for tag == tagRejoining && field.Len() > 0 && field.Err() == nil {
			e.rejoining = append(e.rejoining, event.NodeID(field.Int32()))
		}
	}
	return e, r.End()
}
