package wait

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

var (
	caller = event.Machine{Role: event.RoleShare, Index: 3}
	callee = event.Machine{Role: event.RoleRelay, Index: 1}
)

func TestCalls_ResponsesReachTheirContinuations(t *testing.T) {
	calls, out := NewCalls(caller), &event.Buf{}
	var got []int64
	first := Send(calls, out, callee, &event.ShareOp{}, func(r *event.ShareResult) { got = append(got, r.End) })
	second := Send(calls, out, callee, &event.ShareOp{}, func(r *event.ShareResult) { got = append(got, -r.End) })
	if sent := out.Effects(); len(sent) != 2 || sent[0].RequestID != first || sent[1].RequestID != second {
		t.Fatalf("sent %v, want requests %s and %s", sent, first, second)
	}

	calls.Complete(second, &event.ShareResult{End: 2})
	if calls.Len() != 1 {
		t.Errorf("%d calls are pending, want 1", calls.Len())
	}
	calls.Complete(first, &event.ShareResult{End: 1})
	if !slices.Equal(got, []int64{-2, 1}) {
		t.Errorf("got %v, want [-2 1]", got)
	}
}

func TestCalls_NetworkRequestNamesItsOwner(t *testing.T) {
	calls, failed := NewCalls(caller), false
	before := calls.NextNumber()
	id := calls.Expect(func(reply event.Body) { failed = reply == nil })
	requestID := event.RequestID{Seq: uint64(id)}
	if requestID.Sender() != caller || id.Ordinal() != before+1 {
		t.Errorf("request %s does not follow number %d of %s", id, before, caller)
	}
	calls.Complete(requestID, nil)
	if !failed {
		t.Error("the continuation was not told that the connection failed")
	}
}

func TestCalls_NotifyRepeatsUntilCancel(t *testing.T) {
	calls, n := NewCalls(caller), 0
	id := Send(calls, &event.Buf{}, callee, &event.ShardWatch{}, func(*event.ShardState) { n++ })
	calls.Notify(id, &event.ShardState{})
	calls.Notify(id, &event.ShardState{})
	calls.Cancel(id)
	calls.Notify(id, &event.ShardState{})
	if n != 2 || calls.Len() != 0 {
		t.Errorf("got %d notifications and %d pending calls, want 2 and 0", n, calls.Len())
	}
}

func TestCalls_UnexpectedResponseIsAViolation(t *testing.T) {
	send := func(calls *Calls) event.RequestID {
		return Send(calls, &event.Buf{}, callee, &event.ShareOp{}, func(*event.ShareResult) {})
	}
	for name, respond := range map[string]func(*Calls, event.RequestID){
		"second response": func(calls *Calls, id event.RequestID) {
			calls.Complete(id, &event.ShareResult{})
			calls.Complete(id, &event.ShareResult{})
		},
		"wrong type": func(calls *Calls, id event.RequestID) { calls.Complete(id, &event.TxnResult{}) },
		"request of another state machine": func(calls *Calls, _ event.RequestID) {
			calls.Complete(send(NewCalls(callee)), &event.ShareResult{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if v, _ := recover().(invariant.Violation); !strings.HasPrefix(v.Text, "W-4") {
					t.Errorf("got violation %q, want W-4", v.Text)
				}
			}()
			calls := NewCalls(caller)
			respond(calls, send(calls))
		})
	}
}
