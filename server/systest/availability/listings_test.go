package availability

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// sendUnread sends requests on new connections, and returns those. The broker may close them at any time.
func sendUnread(t *testing.T, c *target.Cluster, connections int, requests []byte) (conns []net.Conn) {
	for range connections {
		conn, err := net.Dial("tcp", c.Addresses()[0])
		target.Must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		target.Must(t, conn.(*net.TCPConn).SetReadBuffer(4096))
		go func() { _, _ = conn.Write(requests) }()
		conns = append(conns, conn)
	}
	return conns
}

func TestUnreadListings_StayWithinBudget(t *testing.T) {
	t.Parallel()
	const partitions, metadataBytes = 200, 30_000
	c := memoryStart(t, fmt.Sprint("offset.metadata.max.bytes=", metadataBytes), "offsets.topic.num.partitions=1")
	c.CreateTopic(t, "wide", partitions)
	admin := c.Admin(t)
	for first := int32(0); first < partitions; first += 20 {
		var offsets kadm.Offsets
		for p := first; p < first+20; p++ {
			offsets.Add(kadm.Offset{Topic: "wide", Partition: p, Metadata: strings.Repeat("m", metadataBytes)})
		}
		target.Must(t, admin.CommitAllOffsets(target.Deadline(t, time.Minute), "g", offsets))
	}
	frame := func(req kmsg.Request) []byte { return new(kmsg.RequestFormatter).AppendRequest(nil, req, 1) }

	// Each request of 20 bytes has a response of 6 MB.
	sendUnread(t, c, 100, bytes.Repeat(frame(&kmsg.OffsetFetchRequest{Version: 2, Group: "g"}), 8))
	target.Eventually(t, time.Minute, func() error {
		_, err := c.Try(t, 10, "cluster status", "pool-full", "bytes of responses without records")
		return err
	})

	// Small responses pile up behind a long poll.
	poll := &kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxWaitMillis: 600_000, MinBytes: 1, MaxBytes: 1}
	poll.Topics = []kmsg.FetchRequestTopic{{Topic: "wide", Partitions: make([]kmsg.FetchRequestTopicPartition, 1)}}
	var closed atomic.Int32
	requests := append(frame(poll), bytes.Repeat(frame(&kmsg.ApiVersionsRequest{}), 60_000)...)
	for _, conn := range sendUnread(t, c, 20, requests) {
		go func() {
			_, _ = io.Copy(io.Discard, conn)
			closed.Add(1)
		}()
	}
	target.Until(t, time.Minute, "most long polls to be closed", func() bool { return closed.Load() >= 15 })

	target.Eventually(t, time.Minute, func() error {
		offsets, err := admin.FetchOffsets(target.Deadline(t, 10*time.Second), "g")
		return target.Expect(len(offsets["wide"]) == partitions, "got %d offsets and %v", len(offsets["wide"]), err)
	})
}
