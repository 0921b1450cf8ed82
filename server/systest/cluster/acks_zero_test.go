package cluster

import (
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// A producer with acks=0 closes its connection while its last writes wait for a follower that hangs.
func TestAcksZero_WritesOutliveTheirConnection(t *testing.T) {
	t.Parallel()
	const topic, batches = "t", 13 // A new window takes ten, and the socket has room for the rest.
	brokers := start(t)
	leader, follower := brokers[0], brokers[1]
	client := admin(t, leader)
	target.Value(client.CreateTopic(target.Deadline(t, timeout), 1, members, nil, topic))
	moveLeader(t, brokers, topic, 1)

	b := record.NewBuilder()
	b.Add(time.Now().UnixMilli(), nil, make([]byte, 60_000))
	frame := new(kmsg.RequestFormatter).AppendRequest(nil, &kmsg.ProduceRequest{
		Version: 7, Acks: 0, TimeoutMillis: int32(timeout.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{
			{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}}},
		},
	}, 1)
	conn := target.Value(net.Dial("tcp", leader.Address))
	follower.Freeze(t)
	for range batches {
		target.Value(conn.Write(frame))
	}
	target.Must(t, conn.Close())
	time.Sleep(500 * time.Millisecond) // The leader reads the end of the connection meanwhile.
	follower.Thaw(t)

	target.Eventually(t, timeout/4, func() error {
		ends, err := client.ListEndOffsets(t.Context(), topic)
		got := ends[topic][0].Offset
		return target.Expect(err == nil && got == batches, "got %d records (%v), want %d", got, err, batches)
	})
}
