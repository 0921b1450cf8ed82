package fault

import (
	"encoding/json"

	"github.com/highwater-log/highwater/core/event"
)

// Cluster returns a plan with no operations or faults, for tests that add their own. It has the given number of
// brokers and a topic "events" with one partition, replication factor 3 and min.insync.replicas 2 (both capped at the
// broker count). Client 0 is an idempotent producer, client 1 a consumer, and client 2 an admin that creates the
// topic.
func Cluster(brokers int) *Plan {
	replicas := min(3, brokers)
	h := Header{
		Format: Format, Seed: 1, Label: LabelSurvive, Nodes: brokers, Turn: 4, WallMs: 1_700_000_000_000,
		Topics: []Topic{{
			Name: "events", Partitions: 1, Segment: 64 << 10, Replicas: int16(replicas),
			MinInsync: int32(min(2, replicas)),
		}},
		Clients: []Client{
			{Role: Producer, Idempotent: true, InFlight: 5, Timeout: event.Second},
			{Role: Consumer, Timeout: event.Second, MaxWait: 100},
			{Role: Admin, Timeout: event.Second},
		},
		Disk:    DiskTime{Read: 100 * event.Microsecond, Write: 50 * event.Microsecond, Flush: 500 * event.Microsecond},
		Net:     NetTime{Min: 100 * event.Microsecond, Buffer: 64 << 10},
		PeerNet: NetTime{Min: 100 * event.Microsecond, Buffer: 64 << 10},
		Store: Store{
			InFlight: 4, ChunkSize: 128 << 10, MaxChunks: 4, MaxFrame: 64 << 10, Reserve: 16 << 10,
			SealAfter: event.Millisecond, WriteBehind: 16 << 10,
			CheckpointAge: event.Second, CheckpointAt: 50, TailBytes: 64 << 10, SegmentBytes: 64 << 10,
			IndexInterval: 4096, MaxReadBytes: 64 << 10,
		},
	}
	for i := range h.Clients {
		h.Clients[i].Bootstrap = UpTo(brokers)
	}
	return &Plan{Header: h}
}

// AddFaults appends faults to the plan and assigns them consecutive IDs, starting at 1.
func (p *Plan) AddFaults(faults ...Fault) {
	for _, f := range faults {
		f.ID = len(p.Faults) + 1
		p.Faults = append(p.Faults, f)
	}
}

// GoString formats op as JSON, to make the output of property tests readable.
func (op Op) GoString() string { return formatJSON(op) }

// GoString formats f as JSON.
func (f Fault) GoString() string { return formatJSON(f) }

func formatJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	return string(text)
}
