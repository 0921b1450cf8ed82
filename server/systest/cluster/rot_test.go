package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/damage"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// rotten is three brokers whose disks return other bytes than they were given. Each record is a batch of one block, so that it is known where it lies.
type rotten struct {
	t       *testing.T
	brokers []*process.Broker
	mended  [members]int // copies of each broker that others have to mend in this life
}

// perSegment is how many records a segment has.
const perSegment = 16

func rot(t *testing.T) *rotten {
	t.Helper()
	keys := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(keys, []byte("log.scrub.period.ms=500\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return &rotten{t: t, brokers: process.Cluster(t, highwater, process.Folders(t, members), process.Straight, "--config", keys, "--http", "127.0.0.1:0")}
}

func (x *rotten) must(do func(context.Context) error) {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(x.t.Context(), patience)
	defer cancel()
	if err := do(ctx); err != nil {
		x.t.Fatal(err)
	}
}

func (x *rotten) addresses() (list []string) {
	for _, b := range x.brokers {
		list = append(list, b.Address)
	}
	return list
}

// shelf is a topic, with the books of who writes to it.
type shelf struct {
	*ledger.Ledger
	id     [16]byte
	wounds []wound // one for each partition
}

// wound is a bit that changes in some copies of a record.
type wound struct {
	offset  int64
	copies  int  // that of the leader, and of those behind it
	follows bool // not that of the leader
	journal bool // it lies there, and not in a segment
}

// open makes a topic.
func (x *rotten) open(name string, wounds ...wound) *shelf {
	x.t.Helper()
	size := strconv.Itoa(perSegment * damage.Block)
	l, err := ledger.New(ledger.Config{Address: strings.Join(x.addresses(), ","), Topic: name, Partitions: len(wounds), Clients: 1, Window: 100,
		Size: damage.Block - 70, Settings: map[string]*string{"segment.bytes": &size}})
	if err != nil {
		x.t.Fatal(err)
	}
	x.t.Cleanup(l.Close)
	x.must(l.CreateTopic)
	return &shelf{Ledger: l, id: topics(x.t, x.brokers[0])[name], wounds: wounds}
}

// send appends records to every partition, one at a time.
func (x *rotten) send(records int, shelves ...*shelf) {
	x.t.Helper()
	for _, s := range shelves {
		for p := range s.wounds {
			x.must(func(ctx context.Context) error { return s.Send(ctx, records, p) })
		}
	}
}

// settle waits until all replicas are in sync.
func (x *rotten) settle(shelves ...*shelf) {
	x.t.Helper()
	for _, s := range shelves {
		x.must(func(ctx context.Context) error { return ledger.AwaitReplicas(ctx, s.Topic, x.addresses()...) })
	}
}

// restart has all brokers write everything to segments.
func (x *rotten) restart() {
	x.t.Helper()
	for _, b := range x.brokers {
		b.Stop(x.t)
	}
	x.launch()
}

func (x *rotten) launch() {
	x.t.Helper()
	for _, b := range x.brokers {
		b.Launch(x.t)
	}
}

// spot is a copy that is harmed.
type spot struct {
	wound
	*shelf
	partition, broker int
}

// spots are all copies that are harmed in the journal, or in segments.
func (x *rotten) spots(journal bool, shelves ...*shelf) (list []spot) {
	x.t.Helper()
	for _, s := range shelves {
		x.must(func(ctx context.Context) error {
			partitions, err := ledger.Replicas(ctx, s.Topic, x.brokers[0].Address)
			for p, w := range s.wounds {
				for i := range w.copies {
					if err == nil && w.journal == journal {
						if w.follows {
							i++
						}
						list = append(list, spot{w, s, p, (int(partitions[p].Leader) - 1 + i) % members})
					}
				}
			}
			return err
		})
	}
	return list
}

// harm changes a bit in the files of a broker, which may be running.
func (x *rotten) harm(s *spot) {
	x.t.Helper()
	base := s.offset / perSegment * perSegment
	at := damage.Place{File: fmt.Sprintf("shard-0/topics/%x-%d/%020d.log", s.id, s.partition, base), At: (s.offset - base) * damage.Block, Used: damage.Block}
	data := x.brokers[s.broker].Data
	if s.journal {
		frames, err := damage.Frames(data, "shard-0")
		if err != nil {
			x.t.Fatal(err)
		}
		i := slices.IndexFunc(frames, func(f damage.Frame) bool {
			return slices.ContainsFunc(f.Entries, func(e damage.Entry) bool {
				return e.Kind == damage.EntryAppend && e.Topic == s.id && e.Partition == int32(s.partition) && e.Base == s.offset
			})
		})
		if i < 0 {
			x.t.Fatalf("record %d of %s-%d is not in the journal of broker %d", s.offset, s.Topic, s.partition, s.broker+1)
		}
		at = frames[i].Body
	}
	if err := damage.Flip(data, at); err != nil {
		x.t.Fatal(err)
	}
	if s.copies < members {
		x.mended[s.broker]++
	}
}

// mend waits until the brokers have told of every copy that was mended.
func (x *rotten) mend(spots []spot) {
	x.t.Helper()
	for _, s := range spots {
		said := fmt.Sprintf(`damage found, and mended from other brokers" topic=%s topic_id=%x partition=%d `, s.Topic, s.id, s.partition)
		if s.copies < members && x.brokers[s.broker].Hear(patience, said) == "" {
			x.t.Fatalf("broker %d does not say %q", s.broker+1, said)
		}
	}
	for b, want := range x.mended { // of what nobody has whole there may be some more
		if got := x.metric(b, "highwater_partitions_repaired_total"); got < want {
			x.t.Errorf("broker %d counts %d copies as mended, and has mended %d", b+1, got, want)
		}
	}
}

// lost holds partitions of which every copy has lost the same record to what is promised: they give what lies before it, refuse the rest, and are told of.
func (x *rotten) lost(s *shelf) {
	x.t.Helper()
	operator{x.t, x.brokers[0]}.status(fmt.Sprint("partitions-under-min-isr ", len(s.wounds)), fmt.Sprint("partitions-under-replicated ", len(s.wounds)))
	x.must(func(ctx context.Context) error {
		got, err := s.Survey(ctx, x.brokers[0].Address)
		for p, g := range got {
			if g.Wrong != "" || g.Silent() || g.Read != int(s.wounds[p].offset) {
				x.t.Errorf("%s gives %+v, and its copies lack record %d", s.Topic, g, s.wounds[p].offset)
			}
		}
		return err
	})
	for p := range s.wounds {
		said := fmt.Sprintf(`the partition is offline for appends" topic=%s topic_id=%x partition=%d `, s.Topic, s.id, p)
		if !slices.ContainsFunc(x.brokers, func(b *process.Broker) bool { return strings.Contains(b.Told(), said) }) {
			x.t.Errorf("no broker says %q", said)
		}
	}
}

// metric is the sum of one of a broker's metrics.
func (x *rotten) metric(broker int, name string) (sum int) {
	x.t.Helper()
	page := regexp.MustCompile(`msg=starting .*http=(\S+)`).FindStringSubmatch(x.brokers[broker].Told())
	if page == nil {
		x.t.Fatalf("broker %d does not say where its metrics are", broker+1)
	}
	req, err := http.NewRequestWithContext(x.t.Context(), http.MethodGet, "http://"+page[1]+"/metrics", nil)
	if err != nil {
		x.t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		x.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }() // it was read
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		x.t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?m)^`+name+`(?:\{.*\})? (\d+)$`).FindAllSubmatch(text, -1) {
		n, err := strconv.Atoi(string(m[1]))
		if err != nil {
			x.t.Fatal(err)
		}
		sum += n
	}
	return sum
}

// judge has each broker lead each partition once, and reads everything from it.
func (x *rotten) judge(s *shelf) {
	x.t.Helper()
	o := operator{x.t, x.brokers[0]}
	for first := range members {
		var order []string
		for i := range members {
			order = append(order, strconv.Itoa((first+i)%members+1))
		}
		o.run(0, "", "cluster", "reassign", s.Topic+"="+strings.Join(order, ","))
		o.run(0, "", "cluster", "elect", s.Topic)
		x.settle(s)
		x.must(func(ctx context.Context) error {
			v, err := s.Check(ctx)
			if err == nil && (!v.Sound() || v.Read != v.Acked) {
				x.t.Errorf("where brokers %v lead in turn: %s", order, v)
			}
			return err
		})
	}
}

// read reads until the test has done something, and fails if anything comes that nobody sent there.
func (x *rotten) read(s *shelf, while func()) {
	x.t.Helper()
	ctx, cancel := context.WithCancel(x.t.Context())
	read := make(chan int)
	go func() {
		n := 0
		for ; ctx.Err() == nil; n++ {
			got, err := s.Survey(ctx, strings.Join(x.addresses(), ","))
			for i := range got {
				if err == nil && got[i].Wrong != "" {
					x.t.Errorf("%s: %s", s.Topic, got[i].Wrong)
				}
			}
		}
		read <- n
	}()
	while()
	cancel()
	x.t.Logf("%s was read %d times meanwhile", s.Topic, <-read)
}

// TestRot_IsMendedByWhoeverIsWhole changes bits in one, two or three of three copies, while the brokers run and while they are dead. What one of them
// has whole, all come to have; what none has is refused by name, and what lies before it is served.
func TestRot_IsMendedByWhoeverIsWhole(t *testing.T) {
	t.Parallel()
	const sealed, active, last = 5, 35, 37
	x := rot(t)
	kept := x.open("kept",
		wound{offset: sealed, copies: 1}, wound{offset: sealed, copies: 1, follows: true}, wound{offset: sealed, copies: 2},
		wound{offset: active, copies: 1}, wound{offset: active, copies: 1, follows: true}, wound{offset: active, copies: 2, follows: true},
		wound{offset: last, copies: 1, journal: true}, wound{offset: last, copies: 1, journal: true, follows: true}, wound{offset: last, copies: 2, journal: true})
	gone := x.open("gone", wound{offset: sealed, copies: 3}, wound{offset: active, copies: 3}, wound{offset: last, copies: 3, journal: true})

	x.send(active+1, kept, gone)
	x.restart()
	x.settle(kept, gone)
	begun := time.Now()
	x.read(kept, func() {
		spots := x.spots(false, kept)
		for i := range spots {
			x.harm(&spots[i])
		}
		x.mend(spots)
		x.settle(kept)
	})
	t.Logf("while they ran, all was mended within %s", time.Since(begun))
	x.judge(kept)

	x.restart()
	x.settle(kept, gone)
	x.send(4, kept, gone)
	spots := slices.Concat(x.spots(false, kept, gone), x.spots(true, kept, gone))
	for _, b := range x.brokers {
		b.Strike()
	}
	for _, b := range x.brokers {
		b.End()
	}
	x.mended = [members]int{}
	for i := range spots {
		x.harm(&spots[i])
	}
	begun = time.Now()
	x.launch()
	x.read(kept, func() {
		x.mend(spots)
		x.settle(kept)
	})
	t.Logf("started again, all was mended within %s", time.Since(begun))
	x.judge(kept)
	x.lost(gone)
}
