package canary

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/admin/logs"
)

// busyLeader is broker 0 with a full link. It returns its only record to a fetch that may wait for at least turn.
type busyLeader struct {
	turn          time.Duration
	highWatermark int64
}

// serve speaks the versions of Kafka 0.11, whose headers have no tagged fields.
func (l busyLeader) serve(conn net.Conn) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		request := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
		request.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		if request.ReadFrom(frame[10+binary.BigEndian.Uint16(frame[8:]):]) != nil {
			return
		}
		response := l.respond(request).AppendTo(frame[4:8:8])
		conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(response))), response...))
	}
}

func (l busyLeader) respond(request kmsg.Request) kmsg.Response {
	response := request.ResponseKind()
	switch r := response.(type) {
	case *kmsg.ApiVersionsResponse:
		kversion.V0_11_0().EachMaxKeyVersion(func(key, version int16) {
			r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: version})
		})
	case *kmsg.MetadataResponse:
		r.Brokers = []kmsg.MetadataResponseBroker{{Host: "leader", Port: 9092}}
	case *kmsg.FetchResponse:
		p := kmsg.FetchResponseTopicPartition{HighWatermark: l.highWatermark, LastStableOffset: l.highWatermark}
		if int64(request.(*kmsg.FetchRequest).MaxWaitMillis) >= l.turn.Milliseconds() {
			b := record.NewBuilder()
			b.Add(0, nil, nil)
			p.RecordBatches = b.Build()
		}
		r.Topics = []kmsg.FetchResponseTopic{{Topic: "t", Partitions: []kmsg.FetchResponseTopicPartition{p}}}
	}
	return response
}

func TestReadRange_WaitsForHistory(t *testing.T) {
	for leader, want := range map[busyLeader]error{
		{2 * time.Second, 1}: nil,
		{time.Hour, 1}:       errNotVisible,
		{2 * time.Second, 0}: errNotVisible, // It has not committed the record, so a longer wait would hide a fault.
	} {
		dial := func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go leader.serve(server)
			return client, nil
		}
		cl, err := kgo.NewClient(kgo.Dialer(dial), kgo.MaxVersions(kversion.V0_11_0()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		cursor := &logs.Cursor{Topic: &logs.Topic{Name: "t", Partitions: make([]logs.Partition, 1)}}
		_, err = readRange(t.Context(), cl, cursor, 1, 100*time.Millisecond, func(logs.Record) {})
		if !errors.Is(err, want) {
			t.Errorf("%+v: got the error %v, want %v", leader, err, want)
		}
	}
}
