package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/damage"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// repairHarness corrupts the files of a three-broker cluster. Each record is a batch of exactly one block, so its
// file position follows from its offset.
type repairHarness struct {
	*target.Cluster
	t           *testing.T
	wantRepairs [members]int // per broker, since its last start
}

// perSegment is the number of records per segment.
const perSegment = 16

func newRepairHarness(t *testing.T) *repairHarness {
	t.Helper()
	c := target.Highwater(t, highwater, members, "log.scrub.period.ms=500", "http.listener=127.0.0.1:0")
	return &repairHarness{Cluster: c, t: t}
}

// testTopic is a topic, its producer and the corruption planned for it.
type testTopic struct {
	*ledger.Ledger
	id          [16]byte
	corruptions []corruption // one for each partition
}

// corruption is a bit flip in some replicas of one record.
type corruption struct {
	offset     int64
	copies     int  // number of consecutive brokers affected, starting at the leader
	skipLeader bool // start at the broker after the leader
	journal    bool // corrupt the journal rather than a segment
}

// createTopic creates a topic with one partition per corruption.
func (h *repairHarness) createTopic(name string, corruptions ...corruption) *testTopic {
	h.t.Helper()
	size := strconv.Itoa(perSegment * damage.Block)
	l, err := ledger.New(ledger.Config{Address: h.Bootstrap(), Topic: name,
		Partitions: len(corruptions), Clients: 1, Window: 100,
		Size: damage.Block - 70, Settings: map[string]*string{"segment.bytes": &size}})
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(l.Close)
	target.Within(h.t, timeout, l.CreateTopic)
	return &testTopic{Ledger: l, id: topics(h.t, h.Brokers[0])[name], corruptions: corruptions}
}

// send appends records to every partition, one at a time.
func (h *repairHarness) send(records int, testTopics ...*testTopic) {
	h.t.Helper()
	for _, s := range testTopics {
		for p := range s.corruptions {
			target.Must(h.t, s.Send(target.Deadline(h.t, timeout), records, p))
		}
	}
}

// awaitInSync waits until all replicas are in sync.
func (h *repairHarness) awaitInSync(testTopics ...*testTopic) {
	h.t.Helper()
	for _, s := range testTopics {
		target.Must(h.t, ledger.AwaitReplicas(target.Deadline(h.t, timeout), s.Topic, h.Addresses()...))
	}
}

// restart restarts all brokers cleanly, which moves all records to segments.
func (h *repairHarness) restart() {
	h.t.Helper()
	for _, b := range h.Brokers {
		b.Stop(h.t)
	}
	h.launch()
}

func (h *repairHarness) launch() {
	h.t.Helper()
	for _, b := range h.Brokers {
		b.Launch(h.t)
	}
}

// victim is one replica to corrupt.
type victim struct {
	corruption
	*testTopic
	partition, broker int
}

// targets returns the replicas to corrupt in the journal, or else in segments.
func (h *repairHarness) targets(journal bool, testTopics ...*testTopic) (list []victim) {
	h.t.Helper()
	for _, s := range testTopics {
		target.Within(h.t, timeout, func(ctx context.Context) error {
			partitions, err := ledger.Replicas(ctx, s.Topic, h.Brokers[0].Address)
			for p, w := range s.corruptions {
				for i := range w.copies {
					if err == nil && w.journal == journal {
						if w.skipLeader {
							i++
						}
						list = append(list, victim{w, s, p, (int(partitions[p].Leader) - 1 + i) % members})
					}
				}
			}
			return err
		})
	}
	return list
}

// corrupt flips a bit in the files of a broker, which may be running.
func (h *repairHarness) corrupt(s *victim) {
	h.t.Helper()
	base := s.offset / perSegment * perSegment
	at := damage.Location{
		File: fmt.Sprintf("shard-0/topics/%x-%d/%020d.log", s.id, s.partition, base),
		At:   (s.offset - base) * damage.Block, Used: damage.Block,
	}
	data := h.Brokers[s.broker].Data
	if s.journal {
		frames, err := damage.Frames(data, "shard-0")
		if err != nil {
			h.t.Fatal(err)
		}
		i := slices.IndexFunc(frames, func(f damage.Frame) bool {
			return slices.ContainsFunc(f.Entries, func(e damage.Entry) bool {
				return e.Kind == damage.EntryAppend && e.Topic == s.id && e.Partition == int32(s.partition) &&
					e.Base == s.offset
			})
		})
		if i < 0 {
			h.t.Fatalf("record %d of %s-%d is not in the journal of broker %d",
				s.offset, s.Topic, s.partition, s.broker+1)
		}
		at = frames[i].Body
	}
	if err := damage.Flip(data, at); err != nil {
		h.t.Fatal(err)
	}
	if s.copies < members {
		h.wantRepairs[s.broker]++
	}
}

// awaitRepairs waits until the brokers have logged the repair of every repairable target.
func (h *repairHarness) awaitRepairs(targets []victim) {
	h.t.Helper()
	for _, s := range targets {
		line := fmt.Sprintf(
			`damage found and repaired from another replica: check the disk" topic=%s topic_id=%x partition=%d `,
			s.Topic, s.id, s.partition)
		if s.copies < members && h.Brokers[s.broker].AwaitOutput(timeout, line) == "" {
			h.t.Fatalf("broker %d did not log %q", s.broker+1, line)
		}
	}
	for b, want := range h.wantRepairs { // partitions damaged on all replicas may add to the count
		if got := h.metric(b, "highwater_partitions_repaired_total"); got < want {
			h.t.Errorf("broker %d: got %d repairs, want at least %d", b+1, got, want)
		}
	}
}

// checkUnrepairable checks partitions that lost the same record on all replicas. They must serve the earlier records,
// return an error for the rest, and be reported.
func (h *repairHarness) checkUnrepairable(s *testTopic) {
	h.t.Helper()
	operator{h.t, h.Brokers[0]}.awaitStatus(fmt.Sprint("partitions-under-min-isr ", len(s.corruptions)),
		fmt.Sprint("partitions-under-replicated ", len(s.corruptions)),
		fmt.Sprint("partitions-unwritable ", len(s.corruptions)),
		fmt.Sprint("replica-damaged ", members*len(s.corruptions)))
	target.Within(h.t, timeout, func(ctx context.Context) error {
		got, err := s.Scan(ctx, h.Brokers[0].Address)
		for p, g := range got {
			if g.Wrong != "" || g.SilentLoss() || g.Read != int(s.corruptions[p].offset) {
				h.t.Errorf("%s: got %+v, want all records before %d, then a storage error",
					s.Topic, g, s.corruptions[p].offset)
			}
		}
		return err
	})
	for p := range s.corruptions {
		line := fmt.Sprintf(`the partition is offline for appends" topic=%s topic_id=%x partition=%d `,
			s.Topic, s.id, p)
		if !slices.ContainsFunc(h.Brokers, func(b *process.Broker) bool { return strings.Contains(b.Output(), line) }) {
			h.t.Errorf("no broker logged %q", line)
		}
	}
}

// metric returns the sum of all series of a broker's metric.
func (h *repairHarness) metric(broker int, name string) (sum int) {
	h.t.Helper()
	page := regexp.MustCompile(`msg=starting .*http=(\S+)`).FindStringSubmatch(h.Brokers[broker].Output())
	if page == nil {
		h.t.Fatalf("broker %d did not log its HTTP address", broker+1)
	}
	req, err := http.NewRequestWithContext(h.t.Context(), http.MethodGet, "http://"+page[1]+"/metrics", nil)
	if err != nil {
		h.t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		h.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }() // read-only
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		h.t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?m)^`+name+`(?:\{.*\})? (\d+)$`).FindAllSubmatch(text, -1) {
		n, err := strconv.Atoi(string(m[1]))
		if err != nil {
			h.t.Fatal(err)
		}
		sum += n
	}
	return sum
}

// checkEveryReplica makes each broker the leader in turn, and verifies all records.
func (h *repairHarness) checkEveryReplica(s *testTopic) {
	h.t.Helper()
	o := operator{h.t, h.Brokers[0]}
	for first := range members {
		var order []string
		for i := range members {
			order = append(order, strconv.Itoa((first+i)%members+1))
		}
		o.run(0, "", "cluster", "reassign", s.Topic+"="+strings.Join(order, ","))
		o.run(0, "", "cluster", "elect", s.Topic)
		h.awaitInSync(s)
		target.Within(h.t, timeout, func(ctx context.Context) error {
			v, err := s.Check(ctx)
			if err == nil && (!v.OK() || v.Read != v.Acked) {
				h.t.Errorf("replica order %v: %s", order, v)
			}
			return err
		})
	}
}

// readWhile scans the topic repeatedly during while, and fails if it reads a wrong record.
func (h *repairHarness) readWhile(s *testTopic, while func()) {
	h.t.Helper()
	ctx, cancel := context.WithCancel(h.t.Context())
	read := make(chan int)
	go func() {
		n := 0
		for ; ctx.Err() == nil; n++ {
			got, err := s.Scan(ctx, h.Bootstrap())
			for i := range got {
				if err == nil && got[i].Wrong != "" {
					h.t.Errorf("%s: %s", s.Topic, got[i].Wrong)
				}
			}
		}
		read <- n
	}()
	while()
	cancel()
	h.t.Logf("%s was scanned %d times during repair", s.Topic, <-read)
}

// The test flips bits on one, two or all three replicas, first on running and then on killed brokers. If any replica
// is intact, the others are repaired from it. Otherwise reads return the preceding records and then a storage error.
func TestCorruption_RepairedFromIntactReplica(t *testing.T) {
	testsize.Require(t, testsize.CI, "restarts real brokers many times")
	t.Parallel()
	const sealed, active, last = 5, 35, 37
	x := newRepairHarness(t)
	kept := x.createTopic("kept",
		corruption{offset: sealed, copies: 1},
		corruption{offset: sealed, copies: 1, skipLeader: true},
		corruption{offset: sealed, copies: 2},
		corruption{offset: active, copies: 1},
		corruption{offset: active, copies: 1, skipLeader: true},
		corruption{offset: active, copies: 2, skipLeader: true},
		corruption{offset: last, copies: 1, journal: true},
		corruption{offset: last, copies: 1, journal: true, skipLeader: true},
		corruption{offset: last, copies: 2, journal: true})
	gone := x.createTopic("gone",
		corruption{offset: sealed, copies: 3},
		corruption{offset: active, copies: 3},
		corruption{offset: last, copies: 3, journal: true})

	x.send(active+1, kept, gone)
	x.restart()
	x.awaitInSync(kept, gone)
	begun := time.Now()
	x.readWhile(kept, func() {
		targets := x.targets(false, kept)
		for i := range targets {
			x.corrupt(&targets[i])
		}
		x.awaitRepairs(targets)
		x.awaitInSync(kept)
	})
	t.Logf("online repair took %s", time.Since(begun))
	x.checkEveryReplica(kept)

	x.restart()
	x.awaitInSync(kept, gone)
	x.send(4, kept, gone)
	targets := slices.Concat(x.targets(false, kept, gone), x.targets(true, kept, gone))
	for _, b := range x.Brokers {
		b.SendKill()
	}
	for _, b := range x.Brokers {
		b.EnsureKilled()
	}
	x.wantRepairs = [members]int{}
	for i := range targets {
		x.corrupt(&targets[i])
	}
	begun = time.Now()
	x.launch()
	x.readWhile(kept, func() {
		x.awaitRepairs(targets)
		x.awaitInSync(kept)
	})
	t.Logf("repair after restart took %s", time.Since(begun))
	x.checkEveryReplica(kept)
	x.checkUnrepairable(gone)
}
