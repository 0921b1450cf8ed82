package workload

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
)

// FuzzBatches fuzzes the clients' batch parser, which must survive anything a faulty broker returns.
func FuzzBatches(f *testing.F) {
	none := identity{pid: -1, epoch: -1, sequence: -1}
	whole := appendBatch(nil, none, 5, []history.Value{history.NewValue(1, 1), history.NewValue(1, 2)}, 20)
	f.Add(whole, int64(0))
	f.Add(append(whole, whole[:70]...), int64(1))
	f.Fuzz(func(t *testing.T, p []byte, from int64) {
		p = bytes.Clone(p)
		if b := record.Batch(p); len(p) >= record.HeaderSize && b.Size() >= record.HeaderSize && b.Size() <= len(p) {
			binary.BigEndian.PutUint32(p[17:], b[:b.Size()].ComputeCRC())
		}
		var records []history.Record
		fuzz.Memory{}.Check(t, len(p), func() { records = parseBatches(nil, p, from) })
		if len(records) > len(p) {
			t.Fatalf("parsed %d records from only %d bytes", len(records), len(p))
		}
	})
}

// FuzzResponse fuzzes the clients' response decoder.
func FuzzResponse(f *testing.F) {
	keys := []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata, kmsg.CreateTopics, kmsg.DeleteRecords}
	for i, k := range keys {
		resp := kmsg.ResponseForKey(int16(k))
		resp.SetVersion(resp.MaxVersion())
		f.Add(uint8(i), resp.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, kind uint8, body []byte) {
		resp := kmsg.ResponseForKey(int16(keys[int(kind)%len(keys)]))
		resp.SetVersion(min(resp.MaxVersion(), 12))
		frame := binary.BigEndian.AppendUint32(nil, 7)
		if resp.IsFlexible() {
			frame = append(frame, 0)
		}
		frame = append(frame, body...)
		// kmsg's structs are large
		fuzz.Memory{PerByte: 512}.Check(t, len(frame), func() { _ = readResponse(frame, 7, resp) })
	})
}
