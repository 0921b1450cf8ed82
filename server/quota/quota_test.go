package quota

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
)

// with returns im plus a quota. Each component is "type=name", or "type" for the default.
func with(t *testing.T, im *metadata.Image, key string, rate float64, components string) *metadata.Image {
	r := &metadata.QuotaRecord{QuotaValue: event.QuotaValue{Key: key, Bits: math.Float64bits(rate)}}
	for c := range strings.FieldsSeq(components) {
		kind, name, named := strings.Cut(c, "=")
		r.Entity = append(r.Entity, event.QuotaComponent{Type: kind, Name: name, Default: !named})
	}
	e := cmp.Or(im, metadata.New(event.UUID{})).Edit()
	if err := e.ApplySnapshotRecord(r); err != nil {
		t.Fatal(err)
	}
	return e.Image()
}

func produce(c *Client, now event.Time, im *metadata.Image, id string, size int) (throttleMs int32) {
	return c.Admit(now, im, kafka.Header{ClientID: []byte(id)}, &event.Produce{}, size).Complete(now, nil)
}

func TestPrecedenceAndSharing(t *testing.T) {
	var im *metadata.Image
	for i, entity := range []string{
		"client-id", "client-id=c", "user", "user client-id", "user client-id=c", "user=u", "user=u client-id",
		"user=u client-id=c",
	} {
		im = with(t, im, event.QuotaProduce, float64(1+i), entity)
		l := NewLimiter(10*time.Second, 1)
		if got := produce(l.NewClient("User:u"), 0, im, "c", 100*(1+i)); got != 90_000 {
			t.Errorf("%s: throttled for %d ms, want 90000", entity, got)
		}
		otherUser, otherID := produce(l.NewClient("User:v"), 0, im, "c", 1),
			produce(l.NewClient("User:u"), 0, im, "d", 1)
		if (otherUser == 0) != strings.Contains(entity, "user") ||
			(otherID == 0) != strings.Contains(entity, "client") {
			t.Errorf("%s: another user is throttled for %d ms, another client ID for %d", entity, otherUser, otherID)
		}
	}
}

func TestFloodGetsItsRate(t *testing.T) {
	const want = 1000
	for _, key := range []string{event.QuotaProduce, event.QuotaRequests} {
		im, l := with(t, nil, key, 10, "user"), NewLimiter(time.Second, 1)
		clients, served := []*Client{l.NewClient("User:u"), l.NewClient("User:u"), l.NewClient("User:u")}, 0
		for now := event.Time(0); now < 99*event.Second; now += 10 * event.Millisecond {
			for _, c := range clients {
				if c.Muted(now, im) == 0 {
					c.Admit(now, im, kafka.Header{}, &event.Produce{}, 1).Spent(now, 10*time.Millisecond)
					served++
				}
			}
		}
		if served < want || served > want+len(clients) {
			t.Errorf("%s: served %d requests, want %d", key, served, want)
		}
	}
}

func TestBucketsAreBounded(t *testing.T) {
	im, l := with(t, nil, event.QuotaProduce, 1, "client-id"), NewLimiter(time.Second, 1)
	c := l.NewClient("User:u")
	for i := range maxBuckets + 1 {
		produce(c, 0, im, strconv.Itoa(i), 1)
	}
	if ms := produce(c, 0, im, "more", 1); ms == 0 || len(l.buckets) != maxBuckets+1 {
		t.Errorf("throttled for %d ms with %d buckets", ms, len(l.buckets))
	}
	produce(c, 10*event.Second, im, "later", 1)
	if len(l.buckets) != 1 {
		t.Errorf("%d buckets remain", len(l.buckets))
	}
}

func TestFailedMutationIsRefundedExactly(t *testing.T) {
	im, c := with(t, nil, event.QuotaMutations, 1, "user"), NewLimiter(10*time.Second, 1).NewClient("User:u")
	create := func(partitions int32, code event.Code) int32 {
		req := &event.CreateTopics{Topics: []event.CreateTopic{{Partitions: partitions}}}
		return c.Admit(0, im, kafka.Header{Version: 7}, req, 0).Complete(0, req.ErrorReply(event.Failure{Code: code}))
	}
	got := [...]int32{create(10, 0), create(math.MaxInt32, event.CodePolicyViolation), create(2, 0)}
	if got != [...]int32{0, 0, 2000} {
		t.Errorf("got throttle times %v", got)
	}
}
