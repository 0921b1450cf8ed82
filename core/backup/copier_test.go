package backup

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// reporter is the part of testing.T that a script uses.
type reporter interface {
	Helper()
	Fatal(args ...any)
	Errorf(format string, args ...any)
}

// races has the cuts that a change between two requests could make inconsistent.
var races = map[string]func(reporter){
	"input of a seed":   includesTheInputOfASeed,
	"later transaction": omitsALaterTransactionUntilTheNextBackup,
	"slow marker":       waitsForTheMarkersOfASeed,
	"compaction":        repeatsACutThatCompactionOvertakes,
	"leader change":     repeatsACutAfterALeaderChange,
	"deleted topic":     repeatsACutAfterADeletion,
	"created topic":     includesANewTopicThatASeedHasWritten,
	"created input":     includesANewTopicThatASeedHasRead,
	"created before":    claimsNoTimeAfterATopicThatItLacks,
	"topic churn":       finishesWhileTopicsComeAndGo,
	"lower log start":   copiesALogAgainWhoseStartHasDecreased,
}

func TestCopier_Races(t *testing.T) {
	for name, race := range races {
		t.Run(name, func(t *testing.T) { race(t) })
	}
}

// script is an Environment with one broker, whose logs change between the requests of a cut as a test dictates. The
// simulator reaches these interleavings only rarely.
type script struct {
	t      reporter
	topics []string
	logs   map[string][]record.Batch // by topic, with one partition each
	object []byte
	now    event.Time
	epoch  int32

	starts  map[string]int64 // the log start offsets, by topic
	wallMs  int64
	exclude func(string) bool
	// idsByName derives the ID of a topic from its name, instead of from its place in topics.
	idsByName bool
	// change, unless it is nil, modifies each response.
	change func(request, reply event.Body)

	// The script is also the Archive of the backups that save has made.
	headers []Header
	saved   map[string][]byte

	// after has what happens once the nth reading of the end offsets has covered a topic. The key is "n topic". Reading
	// 1 is for catching up, 2 for the seeds, 3 for what is decided, and 4 for the ends.
	after      map[string]func()
	readings   int
	committing []func() // each listing of transactions has one in PrepareCommit, and then runs the next of these
}

const (
	input  = "a-input"
	output = "b-output"
)

var scriptTopics = []string{metadata.OffsetsTopic, metadata.TransactionsTopic, input, output}

func newScript(t reporter) *script {
	return &script{
		t: t, topics: scriptTopics, logs: map[string][]record.Batch{}, after: map[string]func(){},
		starts: map[string]int64{}, wallMs: 1000, saved: map[string][]byte{},
	}
}

func (s *script) end(topic string) int64 {
	if l := s.logs[topic]; len(l) > 0 {
		return l[len(l)-1].NextOffset()
	}
	return 0
}

func (s *script) append(topic string, b record.Batch) {
	b.Stamp(s.end(topic), s.epoch)
	s.logs[topic] = append(s.logs[topic], b)
}

// write appends a record. producer is -1 outside transactions.
func (s *script) write(topic string, producer, ms int64, key, value []byte) {
	w := record.NewBuilder()
	w.ProducerID, w.Transactional = producer, producer >= 0
	w.Add(ms, key, value)
	s.append(topic, w.Build())
}

func (s *script) commit(producer, ms int64, topics ...string) {
	for _, topic := range topics {
		s.append(topic, record.NewMarker(event.Marker{Producer: event.Producer{ID: producer}, Commit: true}, ms))
	}
}

// process commits a transaction that has read the input up to an offset.
func (s *script) process(producer, ms, offset int64) {
	key := kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: input}
	value := kmsg.OffsetCommitValue{Version: 3, Offset: offset}
	s.write(output, producer, ms, nil, []byte("result"))
	s.write(metadata.OffsetsTopic, producer, ms, key.AppendTo(nil), value.AppendTo(nil))
	s.commit(producer, ms, output, metadata.OffsetsTopic)
}

func (s *script) Call(calls []Call) (results []event.MirrorResult, _ error) {
	for _, call := range calls {
		reply := s.serve(call.Request)
		if s.change != nil {
			s.change(call.Request, reply)
		}
		results = append(results, event.MirrorResult{Reply: reply})
	}
	return results, nil
}

func (s *script) serve(request event.Body) event.Body {
	switch req := request.(type) {
	case *event.Metadata:
		reply := &event.MetadataReply{ClusterID: "c", Brokers: []event.Broker{{}}}
		for i, name := range s.topics {
			id := event.UUID{byte(i + 1)}
			if s.idsByName {
				hash := sha256.Sum256([]byte(name))
				id = event.UUID(hash[:])
			}
			reply.Topics = append(reply.Topics, event.MetadataTopicReply{
				Name: name, ID: id,
				Partitions: []event.MetadataPartition{{Leader: event.Leader{Epoch: s.epoch}}},
			})
		}
		return reply
	case *event.DescribeConfigs:
		return &event.DescribeConfigsReply{Resources: make([]event.ConfigResourceReply, len(req.Resources))}
	case *event.ListTransactions:
		if len(s.committing) == 0 {
			return &event.ListTransactionsReply{}
		}
		s.committing[0]()
		s.committing = s.committing[1:]
		return &event.ListTransactionsReply{Transactions: []event.ListedTransaction{{ID: "id"}}}
	case *event.ListOffsets:
		return s.listOffsets(req)
	case *event.Fetch:
		reply := event.NewFetchReply(len(req.Partitions), event.CodeNone)
		for i, p := range req.Partitions {
			for _, b := range s.logs[p.Name] {
				if b.NextOffset() > p.Offset {
					reply.Partitions[i].Records = append(reply.Partitions[i].Records, b)
				}
			}
		}
		return reply
	}
	return &event.AdminReply{}
}

func (s *script) listOffsets(req *event.ListOffsets) event.Body {
	reply := event.NewListOffsetsReply(len(req.Partitions), event.CodeNone)
	latest := req.Partitions[0].Timestamp == event.TimestampLatest
	if latest {
		s.readings++
	}
	for i, p := range req.Partitions {
		reply.Partitions[i].Offset = s.starts[p.Name]
		if !latest {
			continue
		}
		reply.Partitions[i].Offset = s.end(p.Name)
		if change := s.after[fmt.Sprint(s.readings, " ", p.Name)]; change != nil {
			change()
		}
	}
	return reply
}

func (s *script) Store(batches [][]byte) (Location, error) {
	at := Location{At: int64(len(s.object))}
	s.object = append(s.object, slices.Concat(batches...)...)
	return at, nil
}

func (*script) Report(int64, bool) error { return nil }
func (s *script) Now() event.Time        { return s.now }
func (s *script) WallMs() int64          { return s.wallMs }

func (s *script) Sleep(d event.Time, _ error) error {
	s.now += d
	return nil
}

func (s *script) Read(c *Chunk) ([]record.Batch, error) { return c.Batches(s.object[c.At:][:c.Size]) }

func (s *script) backUp(snapshot *Snapshot) *Snapshot {
	s.t.Helper()
	if err := NewCopier(s, Config{RetryFor: event.Second, Exclude: s.exclude}, snapshot).Run(); err != nil {
		s.t.Fatal(err)
	}
	return snapshot
}

// want checks the offsets of the restored batches of the input and the output, and the group's offset, or -1.
func (s *script) want(snapshot *Snapshot, want string) {
	s.t.Helper()
	var got []any
	for _, topic := range []string{input, output} {
		l, offsets := snapshot.Topic(topic).Logs[0], []int64{}
		replay := NewReplay(l)
		for i := range l.Chunks {
			batches, err := s.Read(&l.Chunks[i])
			if err != nil {
				s.t.Fatal(err)
			}
			for _, b := range slices.DeleteFunc(replay.Add(batches), record.Batch.IsFiller) {
				offsets = append(offsets, b.BaseOffset())
			}
		}
		got = append(got, offsets)
	}
	offset := int64(-1)
	for _, o := range snapshot.Offsets {
		offset = o.Offset
	}
	if text := fmt.Sprint(append(got, offset)...); text != want {
		s.t.Errorf("restored %s, want %s", text, want)
	}
}

func includesTheInputOfASeed(t reporter) {
	s := newScript(t)
	s.after["2 "+input] = func() { // The seeds have only the second transaction's marker in the output.
		s.write(input, 1, 10, nil, []byte("x"))
		s.commit(1, 10, input)
		s.process(2, 11, 1)
	}
	s.want(s.backUp(&Snapshot{}), "[0 1] [0 1] 1")
}

func omitsALaterTransactionUntilTheNextBackup(t reporter) {
	s := newScript(t)
	s.after["3 "+output] = func() {
		s.write(input, 1, 10, nil, []byte("x"))
		s.write(output, 1, 10, nil, []byte("x"))
		s.commit(1, 10, input)
		s.write(input, -1, 10, nil, []byte("plain"))
	}
	snapshot := s.backUp(&Snapshot{})
	s.want(snapshot, "[2] [] -1")

	s.after["6 "+output] = func() { s.commit(1, 10, output) } // after the next backup's seeds
	s.want(s.backUp(snapshot), "[0 1 2] [0 1] -1")
}

func waitsForTheMarkersOfASeed(t reporter) {
	s := newScript(t)
	s.write(input, 1, 10, nil, []byte("x"))
	s.write(output, 1, 10, nil, []byte("x"))
	s.after["2 "+metadata.OffsetsTopic] = func() {
		s.commit(1, 10, input)
		s.committing = []func(){func() {}, func() {}, func() { s.commit(1, 10, output) }}
	}
	s.want(s.backUp(&Snapshot{}), "[0 1] [0 1] -1")
}

func repeatsACutThatCompactionOvertakes(t reporter) {
	s := newScript(t)
	s.after["1 "+output] = func() {
		s.write(input, -1, 10, []byte("k"), []byte("old"))
		s.write(input, -1, 10, []byte("other"), []byte("x"))
	}
	s.after["4 "+output] = func() {
		s.write(input, -1, 10, []byte("k"), []byte("new"))
		s.logs[input] = s.logs[input][1:]
	}
	snapshot := s.backUp(&Snapshot{})
	s.want(snapshot, "[1 2] [] -1")
}

func repeatsACutAfterALeaderChange(t reporter) {
	s := newScript(t)
	s.after["4 "+output] = func() { // The ends came from a deposed leader.
		s.epoch++
		s.write(input, -1, 10, nil, []byte("x"))
	}
	s.want(s.backUp(&Snapshot{}), "[0] [] -1")
}

// The ends of a topic that has lost its name may be those of another topic, which had that name for a moment.
func repeatsACutAfterADeletion(t reporter) {
	others := slices.Clip(scriptTopics[:len(scriptTopics)-1])
	for _, remaining := range [][]string{others, append(others, "c-undeleted")} {
		s := newScript(t)
		s.after["4 "+output] = func() { s.topics = remaining }
		snapshot := &Snapshot{}
		c := NewCopier(s, Config{RetryFor: event.Second}, snapshot)
		if err := c.Run(); err != nil || !slices.Equal(c.Deleted(), []string{output}) {
			t.Errorf("got error %v and the deleted topics %q, want only %s", err, c.Deleted(), output)
		}
		if snapshot.Topic(output) != nil {
			t.Errorf("the backup has topic %s, but the cluster has only %q", output, remaining)
		}
	}
}

func includesANewTopicThatASeedHasWritten(t reporter) {
	s := newScript(t)
	s.topics = scriptTopics[:len(scriptTopics)-1]
	s.after["2 "+metadata.OffsetsTopic] = func() {
		s.topics = scriptTopics
		s.write(input, 1, 10, nil, []byte("x"))
		s.write(output, 1, 10, nil, []byte("x"))
		s.commit(1, 10, input, output)
	}
	if snapshot := s.backUp(&Snapshot{}); snapshot.Topic(output) == nil {
		t.Errorf("the backup lacks topic %s, which has a part of a transaction", output)
	} else {
		s.want(snapshot, "[0 1] [0 1] -1")
	}
}

func claimsNoTimeAfterATopicThatItLacks(t reporter) {
	s := newScript(t)
	s.topics = scriptTopics[:len(scriptTopics)-1]
	createdMs := s.wallMs + 10
	s.change = func(request, _ event.Body) {
		if _, ok := request.(*event.DescribeConfigs); ok && s.wallMs < createdMs {
			s.topics = scriptTopics
			s.write(output, -1, createdMs, nil, []byte("x"))
			s.wallMs = createdMs + 10
		}
	}
	if snapshot := s.backUp(&Snapshot{}); snapshot.Topic(output) == nil && snapshot.TimeMs > createdMs {
		t.Errorf("the backup of time %d lacks topic %s, want all that was written at %d", snapshot.TimeMs, output,
			createdMs)
	}
}

func includesANewTopicThatASeedHasRead(t reporter) {
	s := newScript(t)
	s.idsByName = true
	s.topics = []string{metadata.OffsetsTopic, metadata.TransactionsTopic, output}
	s.after["2 "+metadata.OffsetsTopic] = func() {
		s.topics = scriptTopics
		s.write(input, -1, 10, nil, []byte("x"))
		s.process(2, 11, 1)
	}
	if snapshot := s.backUp(&Snapshot{}); snapshot.Topic(input) == nil {
		t.Errorf("the backup lacks topic %s, which is the input of a transaction", input)
	} else {
		s.want(snapshot, "[0] [0 1] 1")
	}
}

// After each request, one topic is deleted and another is created, whose leader needs two more requests to learn of it.
func finishesWhileTopicsComeAndGo(t reporter) {
	s := newScript(t)
	s.write(input, -1, 10, nil, []byte("x"))
	s.idsByName = true
	const lifetime, maxRequests = 6, 100 // A topic lasts for 6 requests.
	requests := 0
	name := func(n int) string { return fmt.Sprintf("c-%06d", n) }
	codeOf := func(topic string, isLeader bool) event.Code {
		if !slices.Contains(s.topics, topic) || isLeader && topic >= name(requests+lifetime-2) {
			return event.CodeUnknownTopicOrPartition
		}
		return event.CodeNone
	}
	s.change = func(request, reply event.Body) {
		if requests > maxRequests { // A Copier that has not finished by now may never.
			return
		}
		switch req := request.(type) {
		case *event.DescribeConfigs:
			for i, r := range req.Resources {
				reply.(*event.DescribeConfigsReply).Resources[i].Code = codeOf(r.Name, false)
			}
		case *event.ListOffsets:
			for i, p := range req.Partitions {
				reply.(*event.ListOffsetsReply).Partitions[i].Code = codeOf(p.Name, true)
			}
		case *event.Fetch:
			for i, p := range req.Partitions {
				reply.(*event.FetchReply).Partitions[i].Code = codeOf(p.Name, true)
			}
		}
		requests++
		s.topics = slices.Clone(scriptTopics)
		for n := requests; n < requests+lifetime; n++ {
			s.topics = append(s.topics, name(n))
			s.write(name(n), -1, 10, nil, []byte("x"))
		}
	}
	snapshot := &Snapshot{}
	if err := NewCopier(s, Config{RetryFor: event.Second}, snapshot).Run(); err != nil || len(snapshot.Missing) > 0 ||
		requests > maxRequests {
		t.Errorf("after %d requests, got the error %v and the omissions %v, want none", requests, err, snapshot.Missing)
		return
	}
	s.want(snapshot, "[0] [] -1")
}

func TestCopier_GivesUp(t *testing.T) {
	s := newScript(t)
	s.change = func(_, reply event.Body) {
		if r, ok := reply.(*event.AdminReply); ok {
			r.Code = event.CodeNotController
		}
	}
	if err := NewCopier(s, Config{RetryFor: event.Second}, &Snapshot{}).Run(); !errors.Is(err, ErrUnavailable) {
		t.Errorf("a cluster without a controller gives %v", err)
	}
}

func TestUntil_FollowsInputAgainstTheClocks(t *testing.T) {
	s := newScript(t)
	s.write(input, 1, 500, nil, []byte("x"))
	s.commit(1, 500, input) // by a clock that is ahead
	s.write(input, -1, 600, nil, []byte("plain"))
	s.process(2, 20, 3)
	s.write(input, -1, 700, nil, []byte("plain"))
	s.process(2, 30, 4)
	s.save(1000)
	for ms, want := range map[int64]string{19: "[] [] -1", 20: "[0 1 2] [0 1] 3", 30: "[0 1 2 3] [0 1 2 3] 4"} {
		s.want(s.until(ms, ""), want)
	}
}

func TestUntil_ReportsAValueThatALaterOneHasDisplaced(t *testing.T) {
	s := newScript(t)
	for i, key := range []string{"a", "k", "b", "k"} {
		s.write(input, -1, int64(10*(i+1)), []byte(key), []byte("x"))
	}
	s.logs[input] = slices.Delete(s.logs[input], 1, 2)
	s.save(1000)
	for ms, want := range map[int64]string{5: "", 25: "was compacted", 35: "was compacted", 40: ""} {
		s.until(ms, want)
	}
}

func copiesALogAgainWhoseStartHasDecreased(t reporter) {
	s := newScript(t)
	s.put(input, 10, 10, 10)
	s.starts[input] = 2
	s.want(s.save(100), "[2] [] -1")
	s.starts[input] = 0
	s.want(s.save(200), "[0 1 2] [] -1")
}
