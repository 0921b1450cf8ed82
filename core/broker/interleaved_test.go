package broker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"pgregory.net/rapid"
)

// parts is the partition count of the test topic.
const parts = 12

// randomRequest returns a Produce or Fetch request for the given partitions.
func randomRequest(t *rapid.T, of []int32, n int) event.Body {
	if rapid.Bool().Draw(t, "produce") {
		req := &event.Produce{Acks: -1, TimeoutMs: 60_000}
		for _, p := range of {
			req.Partitions = append(req.Partitions, event.ProducePartition{
				Name: "a", Partition: p, Batch: batch(fmt.Sprintf("%d-%d", n, p)),
			})
		}
		return req
	}
	req := &event.Fetch{ReplicaID: -1, MaxBytes: int32(rapid.IntRange(1, 600).Draw(t, "budget"))}
	for _, p := range of {
		req.Partitions = append(req.Partitions, event.FetchPartition{
			Name: "a", Partition: p, CurrentEpoch: -1, LastFetchedEpoch: -1,
			MaxBytes: int32(rapid.IntRange(1, 300).Draw(t, "partition budget")),
			Offset:   int64(rapid.IntRange(0, 1).Draw(t, "offset")),
		})
	}
	return req
}

// cloneRequest copies req's batches, because the broker modifies them in place.
func cloneRequest(req event.Body) event.Body {
	p, ok := req.(*event.Produce)
	if !ok {
		return req
	}
	c := *p
	c.Partitions = slices.Clone(p.Partitions)
	for i := range c.Partitions {
		c.Partitions[i].Batch = slices.Clone(c.Partitions[i].Batch)
	}
	return &c
}

// runRounds returns the responses of a broker with n workers. The requests of a round use different partitions and
// connections and are sent together; messages and disk completions are then delivered in random order.
func runRounds(t *testing.T, n int, order *rand.Source, rounds [][]event.Body) (responses []string) {
	w := newWorldWithWorkers(t, n, 1)
	w.order = order
	w.start()
	w.create("a", parts)
	w.manual = true
	for _, round := range rounds {
		var ids []event.RequestID
		for conn, req := range round {
			w.conn = event.ConnID(conn)
			ids = append(ids, w.send(cloneRequest(req)))
		}
		waits := func() bool {
			return slices.ContainsFunc(ids, func(t event.RequestID) bool { return w.replies[t] == nil })
		}
		for n := 0; waits(); n++ {
			switch under, todo := len(w.messages), len(w.completions); {
			case n > 100_000:
				t.Fatal("timed out waiting for responses")
			case under > 0 && (todo == 0 || order.IntN(2) == 0):
				w.deliver()
			case todo > 0:
				at := order.IntN(todo)
				ev := w.completions[at]
				w.completions = slices.Delete(w.completions, at, at+1)
				w.step(ev)
			default:
				w.now += event.Millisecond
				w.step(event.Event{Kind: event.KindTick})
			}
		}
		for _, requestID := range ids {
			if r, ok := w.replies[requestID].(*event.FetchReply); ok {
				r.Held = nil // buffer addresses differ between runs
			}
			responses = append(responses, fmt.Sprintf("%+v", w.replies[requestID]))
		}
	}
	return responses
}

// Responses do not depend on the number of workers or on how they interleave.
func TestWorkers_MatchSingleWorker(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var rounds [][]event.Body
		for n := range rapid.IntRange(1, 6).Draw(rt, "rounds") {
			free := rapid.Permutation(func() (all []int32) {
				for p := range int32(parts) {
					all = append(all, p)
				}
				return all
			}()).Draw(rt, "partitions")
			var round []event.Body
			for range rapid.IntRange(1, 4).Draw(rt, "connections") {
				k := rapid.IntRange(1, max(1, len(free)/2)).Draw(rt, "of")
				round = append(round, randomRequest(rt, free[:k], n))
				free = free[k:]
			}
			rounds = append(rounds, round)
		}
		seed := rapid.Uint64().Draw(rt, "order")
		one := runRounds(t, 1, rand.New(seed), rounds)
		workers := rapid.IntRange(2, 5).Draw(rt, "workers")
		for i, got := range runRounds(t, workers, rand.New(seed), rounds) {
			if got != one[i] {
				rt.Fatalf("response %d with %d workers:\n%s\nwith one worker:\n%s", i, workers, got, one[i])
			}
		}
	})
}
