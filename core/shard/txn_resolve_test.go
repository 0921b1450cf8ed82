package shard

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// resolveHarness plays the relay for a shard in which producer 7 has an open transaction in epoch 0.
type resolveHarness struct {
	*txnHarness
	request event.RequestID // of the last query or marker
	err     error           // the first unexpected step
}

func newResolveHarness(t *testing.T) *resolveHarness {
	r := &resolveHarness{txnHarness: newTxnHarness(t, event.ProduceTxn{ID: "a"})}
	r.write(0, 0).expect("verify")
	r.result(event.CodeNone).expect("0")
	return r
}

func (r *resolveHarness) electUncleanly() {
	r.epoch++
	r.partitionEpoch++
	a := r.assignment(1)
	a.UncleanEpoch = a.LeaderEpoch
	r.step(event.Event{
		Kind: event.KindMessage, From: event.MetadataManager,
		Body: &event.ShardAssign{BrokerEpoch: r.broker, Assign: []event.Assignment{a}},
	})
}

func (r *resolveHarness) sees(want string) {
	r.drainIO()
	var got []string
	for _, e := range r.take() {
		switch m := e.Body.(type) {
		case *event.ShardProduced:
			got = append(got, outcome(m.Results[0].Code, m.Results[0].BaseOffset))
		case *event.QueryTxn:
			got, r.request = append(got, []string{"peek", "confirm", "fence"}[m.Mode]), e.RequestID
		case *event.WriteMarker:
			got, r.request = append(got, fmt.Sprint("marker ", m.Producer, " ", m.Commit)), e.RequestID
		}
	}
	if r.err == nil && strings.Join(got, ", ") != want {
		r.err = fmt.Errorf("got %q, want %q", got, want)
	}
}

func (r *resolveHarness) respond(reply event.Body, want string) {
	if r.err == nil {
		r.message(r.request.Conn, r.request.Seq, reply)
		r.sees(want)
	}
}

func (r *resolveHarness) commit(epoch int16, bumped bool, want string) {
	m := event.Marker{Producer: event.Producer{ID: 7, Epoch: epoch}, Commit: true, Bumped: bumped}
	r.send(event.ShardProduceItem{Batch: record.NewMarker(m, 2000), Internal: true, Marker: &m})
	r.sees(want)
}

// The election may have lost an abort marker, so the producer's next transaction must not join this one.
func checkTransactionInDoubt(t *testing.T) error {
	r := newResolveHarness(t)
	r.electUncleanly()
	r.write(0, 1)
	r.sees("error 19")
	r.commit(0, false, "error 19")
	r.commit(2, true, "error 19")
	r.wait(event.Second)
	r.sees("fence")
	r.respond(&event.TxnStatus{ID: "a", Pending: true}, "marker {7 1} false")
	r.abort(1)
	r.sees("1")
	r.respond(&event.TxnResult{}, "")
	r.commit(0, false, "error 47")
	if got := r.s.Stats().Orphans.Latest; r.err == nil && (len(got) != 1 || got[0].ID != "a" || got[0].Committed) {
		return fmt.Errorf("reported %+v, want the abort of a", got)
	}
	return r.err
}

func checkOrphan(t *testing.T) error {
	r := newResolveHarness(t)
	for _, status := range []event.TxnStatus{{ID: "a", Pending: true}, {Code: event.CodeCoordinatorNotAvailable}} {
		r.wait(orphanAge + event.Second)
		r.sees("peek")
		r.respond(&event.TxnStatus{}, "confirm") // from a deposed coordinator
		r.respond(&status, "")
	}
	r.write(0, 1)
	r.sees("1")
	r.wait(event.Second)
	r.sees("confirm")
	r.respond(&event.TxnStatus{}, "fence")
	r.write(0, 2)
	r.sees("error 19")
	r.respond(&event.TxnStatus{}, "marker {7 1} false")
	return r.err
}

// H-17
func TestResolver(t *testing.T) {
	for name, check := range map[string]func(*testing.T) error{
		"open at an unclean election": checkTransactionInDoubt,
		"unknown to all coordinators": checkOrphan,
		"ends during the query": func(t *testing.T) error {
			r := newResolveHarness(t)
			r.wait(orphanAge + event.Second)
			r.sees("peek")
			r.commit(0, false, "1")
			r.respond(&event.TxnStatus{ID: "a"}, "")
			return r.err
		},
		"a known commit is kept": func(t *testing.T) error {
			r := newResolveHarness(t)
			r.electUncleanly()
			r.wait(event.Second)
			r.sees("fence")
			r.respond(&event.TxnStatus{ID: "a", CommittedMs: 5}, "marker {7 1} true")
			r.commit(1, true, "1")
			return r.err
		},
	} {
		if err := check(t); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
