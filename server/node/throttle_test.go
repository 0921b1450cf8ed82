package node

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/api/authztest"
)

// The rates are so low that no quota recovers during the test.
func TestQuotas_ThrottleMuteAndLift(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), "num.shards=2", "offsets.topic.num.partitions=1", "quota.window.num=1")
	ctx, cl := t.Context(), dialClient(t, s)
	fixture, user := authztest.Prepare(t, cl), admin.QuotaEntity{"user": new("tenant")}
	must(0, admin.AlterQuota(ctx, cl, admin.Quota{Entity: user, Values: map[string]float64{
		event.QuotaProduce: 1, event.QuotaFetch: 1, event.QuotaMutations: 0.01,
	}}))
	var socket net.Conn
	throttled := func(req kmsg.Request) kmsg.Response {
		t.Helper()
		socket = dialTenant(t, s, tenantHost)
		resp := roundTrip[kmsg.Response](t, socket, req)
		if ms, _ := resp.(kmsg.ThrottleResponse).Throttle(); ms <= 0 {
			t.Fatalf("not throttled: %+v", resp)
		}
		return resp
	}
	for _, want := range []int{1, 0} {
		got := throttled(fixture.Request(authztest.Trial{Key: kmsg.Fetch, Version: 12})).(*kmsg.FetchResponse)
		if len(got.Topics) != want {
			t.Errorf("got %+v, want %d topics", got, want)
		}
	}
	for i, c := range []struct{ version, want int16 }{{6, 0}, {6, 89}, {5, 0}} {
		got := throttled(&kmsg.CreateTopicsRequest{Version: c.version, TimeoutMillis: 20_000,
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: fmt.Sprint(i), NumPartitions: -1, ReplicationFactor: 1}},
		}).(*kmsg.CreateTopicsResponse)
		if got.Topics[0].ErrorCode != c.want {
			t.Errorf("creation %d: got %+v, want code %d", i, got, c.want)
		}
	}
	produce := fixture.Request(authztest.Trial{Key: kmsg.Produce, Version: 9}).(*kmsg.ProduceRequest)
	produce.TransactionID = nil
	throttled(produce)
	socket.SetDeadline(time.Now().Add(100 * time.Millisecond))
	if _, err := socket.Write(frameOf(produce)); !errors.Is(err, os.ErrDeadlineExceeded) { // a pipe has no buffer
		t.Fatalf("the broker read from a muted connection: %v", err)
	}
	must(0, admin.AlterQuota(ctx, cl, admin.Quota{Entity: user}, event.QuotaProduce))
	if got := roundTrip[*kmsg.ProduceResponse](t, socket, produce); got.ThrottleMillis != 0 {
		t.Errorf("without the quota: got %+v", got)
	}
	u := s.counters.Principals.Of("User:tenant")
	if u.Requests.Load() != 7 || u.FetchedBytes.Load() == 0 ||
		int(u.ProducedBytes.Load()) != 2*len(frameOf(produce)[4:]) {
		t.Errorf("got usage %+v", u)
	}

	must(0, admin.AlterQuota(ctx, cl, admin.Quota{
		Entity: admin.QuotaEntity{"ip": nil}, Values: map[string]float64{event.QuotaConnections: 1},
	}))
	var burst []net.Conn
	for range 30 {
		burst = append(burst, must(net.Dial("tcp", s.Addresses()[0])))
		defer burst[len(burst)-1].Close()
	}
	if !slices.ContainsFunc(burst[10:], func(c net.Conn) bool {
		return !responds(t, c, frameOf(&kmsg.MetadataRequest{}))
	}) {
		t.Error("all connections were served")
	}
}
