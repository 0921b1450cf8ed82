package node

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
)

func TestQuotas_MutedConnectionEndsWithItsClient(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(0, admin.AlterQuota(ctx, dialClient(t, s), admin.Quota{
		Entity: admin.QuotaEntity{"user": nil}, Values: map[string]float64{event.QuotaProduce: 1},
	}))
	socket := must(net.Dial("tcp", s.Addresses()[0]))
	req := &kmsg.ProduceRequest{Version: 7, Acks: 1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: make([]byte, 3000)}}},
	}}
	if got := roundTrip[*kmsg.ProduceResponse](t, socket, req); got.ThrottleMillis < 1_000_000 {
		t.Fatalf("got %+v", got)
	}
	must(socket.Write(frameOf(req)))
	socket.Close()
	await(ctx, t, "the connection to close", func() bool {
		return !slices.ContainsFunc(s.clients.all(), func(c *connection) bool {
			return c.socket.RemoteAddr().String() == socket.LocalAddr().String()
		})
	})
}
