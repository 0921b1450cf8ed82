package verify

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/internal/embedded"
)

// handler answers a request. forward sends the request as it is by then to the broker, and returns the response. A nil
// result closes the connection.
type handler func(req kmsg.Request, forward func() kmsg.Response) kmsg.Response

// startProxy returns the option that makes clients reach a single broker through handle.
func startProxy(t *testing.T, broker string, handle handler) kgo.Opt {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	embedded.Must(t, err)
	var serving sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		serving.Wait()
	})
	serving.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { serve(t, client, broker, handle) })
		}
	})
	return kgo.Dialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, listener.Addr().String())
	})
}

func serve(t *testing.T, client net.Conn, address string, handle handler) {
	defer client.Close()
	defer context.AfterFunc(t.Context(), func() { client.Close() })()
	broker, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer broker.Close()
	for frame := readFrame(client); frame != nil; frame = readFrame(client) {
		r := kbin.Reader{Src: frame}
		req := kmsg.RequestForKey(r.Int16())
		if req == nil || req.Key() == kmsg.ApiVersions.Int16() { // The former are Highwater's own requests.
			writeFrame(broker, frame)
			writeFrame(client, readFrame(broker))
			continue
		}
		req.SetVersion(r.Int16())
		responseHeader := slices.Clone(r.Span(4))
		r.NullableString()
		if req.IsFlexible() {
			kmsg.SkipTags(&r)
			responseHeader = append(responseHeader, 0)
		}
		header := slices.Clip(frame[:len(frame)-len(r.Src)])
		if err := req.ReadFrom(r.Src); err != nil {
			t.Errorf("decode %T: %v", req, err)
			return
		}
		if fetch, ok := req.(*kmsg.FetchRequest); ok { // The tests have long timeouts, but must not wait that long.
			fetch.MaxWaitMillis = min(fetch.MaxWaitMillis, 100)
		}
		resp := handle(req, func() kmsg.Response {
			writeFrame(broker, req.AppendTo(header))
			resp, body := req.ResponseKind(), readFrame(broker)
			if body == nil || resp.ReadFrom(body[len(responseHeader):]) != nil {
				t.Errorf("the broker has not answered %T", req)
			}
			return resp
		})
		if resp == nil {
			return
		}
		writeFrame(client, resp.AppendTo(responseHeader))
	}
}

// readFrame returns nil if the connection has ended.
func readFrame(c net.Conn) []byte {
	var size uint32
	if binary.Read(c, binary.BigEndian, &size) != nil {
		return nil
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil
	}
	return frame
}

func writeFrame(c net.Conn, frame []byte) { c.Write(kbin.AppendBytes(nil, frame)) }

// Bits of a batch's attributes.
const (
	appendTimeBit = 8 << iota
	transactionalBit
	controlBit
)

// batch is a decoded, uncompressed record batch.
type batch struct {
	kmsg.RecordBatch
	records []kmsg.Record
	badCRC  bool
}

func decodeBatches(data []byte) (batches []*batch) {
	for b := new(batch); b.ReadFrom(data) == nil; b = new(batch) {
		data = data[12+b.Length:]
		for rest := b.Records; len(rest) > 0; {
			length, n := binary.Varint(rest)
			var r kmsg.Record
			r.ReadFrom(rest[:n+int(length)])
			b.records = append(b.records, r)
			rest = rest[n+int(length):]
		}
		batches = append(batches, b)
	}
	return batches
}

// encodeBatches recomputes the lengths, counts and checksums.
func encodeBatches(batches []*batch) []byte {
	data := []byte{}
	for _, b := range batches {
		b.Records, b.NumRecords = nil, int32(len(b.records))
		for _, r := range b.records {
			r.Length = 0
			r.Length = int32(len(r.AppendTo(nil)) - 1)
			b.Records = r.AppendTo(b.Records)
		}
		encoded := b.AppendTo(nil)
		b.Length = int32(len(encoded) - 12)
		b.CRC = int32(crc32.Checksum(encoded[21:], crc32.MakeTable(crc32.Castagnoli)))
		if b.badCRC {
			b.CRC++
		}
		data = b.AppendTo(data)
	}
	return data
}
