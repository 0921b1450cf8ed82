package admin

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// serveTimeouts acts as a broker with one partition, and reports the timeout of each request that has one.
func serveTimeouts(conn net.Conn, timeouts chan<- time.Duration) {
	defer conn.Close()
	for {
		var header struct {
			Size         int32
			Key, Version int16
			Correlation  uint32
			ClientIDSize int16
		}
		if binary.Read(conn, binary.BigEndian, &header) != nil {
			return
		}
		req, body := kmsg.RequestForKey(header.Key), make([]byte, header.Size-10)
		req.SetVersion(header.Version)
		if _, err := io.ReadFull(conn, body); err != nil || req.ReadFrom(body[header.ClientIDSize:]) != nil {
			return
		}
		if r, ok := req.(kmsg.TimeoutRequest); ok {
			timeouts <- time.Duration(r.Timeout()) * time.Millisecond
		}
		resp := req.ResponseKind()
		if m, ok := resp.(*kmsg.MetadataResponse); ok {
			m.ControllerID = 0
			m.Brokers = []kmsg.MetadataResponseBroker{{Host: "broker", Port: 9092}}
			m.Topics = []kmsg.MetadataResponseTopic{
				{Topic: kmsg.StringPtr("t"), Partitions: make([]kmsg.MetadataResponseTopicPartition, 1)},
			}
		}
		frame := resp.AppendTo(binary.BigEndian.AppendUint32(make([]byte, 4), header.Correlation))
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		if _, err := conn.Write(frame); err != nil {
			return
		}
	}
}

func TestTopicRequests_CarryDeadline(t *testing.T) {
	timeouts := make(chan time.Duration, 16)
	versions := kversion.V1_0_0() // no flexible headers
	versions.SetMaxKeyVersion(kmsg.ApiVersions.Int16(), -1)
	cl, err := kgo.NewClient(kgo.MaxVersions(versions), kgo.DisableClientMetrics(),
		kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go serveTimeouts(server, timeouts)
			return client, nil
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	check := func(name string, err error) {
		if len(timeouts) == 0 {
			t.Errorf("%s sent no request with a timeout: %v", name, err)
		}
		for len(timeouts) > 0 {
			if got := <-timeouts; got < time.Hour/2 || got >= time.Hour {
				t.Errorf("%s sent a timeout of %s, want just under 1h", name, got)
			}
		}
	}
	_, err = DeleteRecords(ctx, cl, "t", 0, nil)
	check("DeleteRecords", err)
	check("AlterTopic", AlterTopic(ctx, cl, "t", TopicChange{Partitions: 2}))
	check("DeleteTopic", DeleteTopic(ctx, cl, "t"))
}
