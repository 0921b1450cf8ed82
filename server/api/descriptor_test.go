package api

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/coretest/brokertest"
	"github.com/highwater-log/highwater/core/coretest/memdisk"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/net/kafka"
)

// Every advertised API has a complete handler, and every handler is advertised.
func TestHandlers_MatchVersionTables(t *testing.T) {
	for _, a := range []*API{New(Config{}), NewForBrokers()} {
		if len(a.handlers) != len(a.table) {
			t.Errorf("got %d handlers for %d advertised APIs", len(a.handlers), len(a.table))
		}
		for _, row := range a.table {
			h := a.handlers.lookup(row.Key)
			if h == nil || (h.encode == nil) != bypassesCore(row.Key) ||
				h.direct == nil && (kmsg.RequestForKey(int16(row.Key)) == nil || h.decode == nil) {
				t.Errorf("%s: handler is missing or incomplete", row.Name)
				continue
			}
			for _, s := range h.senders {
				if s.accepts == nil || (s.request == nil || s.parse == nil) && (s.encode == nil || s.decode == nil) {
					t.Errorf("%s: sender is incomplete", row.Name)
				}
			}
		}
	}
}

// eachClientRequest runs a subtest with the decoded example of every client API that reaches the core.
func eachClientRequest(t *testing.T, f func(t *testing.T, a *API, p *Pending, req event.Request)) {
	for _, row := range kafka.APIs() {
		if row.Key == kafka.KeyAPIVersions || bypassesCore(row.Key) {
			continue
		}
		t.Run(row.Name, func(t *testing.T) {
			if exampleOf(row.Key) == nil {
				t.Fatal("exampleOf has no request for this API")
			}
			a := New(Config{})
			out := a.Decode(requestID, frameOf(example(row.Key, row.Max)))
			req, ok := out.Body.(event.Request)
			if !ok {
				t.Fatalf("got outcome %+v, want a body that implements event.Request", out)
			}
			f(t, a, out.Pending, req)
		})
	}
}

// checkEncodes checks that reply fits the request and that a client can decode it.
func checkEncodes(t *testing.T, a *API, p *Pending, reply event.Body) {
	t.Helper()
	bufs, _ := a.Encode(p, reply)
	clientReads(t, example(p.Key(), p.Version()), bytes.Join(bufs, nil))
}

// Every request declares the parts that its route needs.
func TestDescriptors_AreComplete(t *testing.T) {
	eachClientRequest(t, func(t *testing.T, a *API, p *Pending, req event.Request) {
		d := req.Descriptor()
		if d.Route == 0 {
			t.Fatal("no route")
		}
		controller := d.Route == event.RouteController
		_, moves := req.(*event.AlterReplicaLogDirs) // the router forwards it once the broker has a layout
		if want := controller || moves; forwardable(req) != want {
			t.Fatalf("can be forwarded, which needs the directive wire:message: got %v, want %v", !want, want)
		}
		if controller && (d.Timeout <= 0 || d.TimeoutReason == "") {
			t.Errorf("got %+v, want a Timeout and a TimeoutReason", d)
		}
		if d.Route == event.RouteLocal && !moves && d.NotReady.Code == event.CodeNone {
			return // never fails as a whole
		}
		r, ok := req.(event.Rejectable)
		if !ok {
			t.Fatalf("%T has no ErrorReply method", req)
		}
		reply := r.ErrorReply(event.Failure{Code: event.CodeRequestTimedOut})
		if reflect.DeepEqual(reply, r.ErrorReply(event.Failure{})) {
			t.Errorf("ErrorReply ignores the error code: %+v", reply)
		}
		checkEncodes(t, a, p, reply)
		if !controller && !moves {
			return
		}
		if _, ok := reply.(event.ControllerReply); !ok {
			t.Errorf("%T has no Fail method", reply)
		}
		checkForwarding(t, req, reply)
	})
}

// checkForwarding sends req and reply between brokers.
func checkForwarding(t *testing.T, req, reply event.Body) {
	t.Helper()
	a, forward := NewForBrokers(), &event.Forward{Broker: 2, Request: req}
	q := NewPeerRequest(senderID, forward)
	out := a.Decode(requestID, q.Frame(correlation)[4:])
	mustBeEquivalent(t, "forwarded request", out.Body, forward)
	bufs, _ := a.Encode(out.Pending, &event.Forwarded{Reply: reply})
	got, err := q.Response(bytes.Join(bufs, nil)[4:])
	if err != nil || reflect.TypeOf(got.(*event.Forwarded).Reply) != reflect.TypeOf(reply) {
		t.Fatalf("forwarded response: got %s, error %v; want a %T", formatBody(got), err, reply)
	}
}

// A real broker serves every request. A missing case in the router or the controller violates F-0 or AC-4.
func TestDescriptors_HaveCoreHandlers(t *testing.T) {
	eachClientRequest(t, func(t *testing.T, a *API, p *Pending, req event.Request) {
		reply := serveOnNewBroker(t, req)
		checkEncodes(t, a, p, reply)
		checkCountCodes(t, reply)
	})
}

// checkCountCodes checks that reply's type reports each of its error code fields, at any depth, exactly once.
func checkCountCodes(t *testing.T, reply event.Body) {
	t.Helper()
	if batch, ok := reply.(*event.GroupBatchReply); ok {
		reply = batch.Items[0]
	}
	v := reflect.New(reflect.TypeOf(reply).Elem())
	r, ok := v.Interface().(event.Response)
	if !ok {
		t.Fatalf("%T has no CountCodes method", reply)
	}
	var got, want codeList
	want.fill(v.Elem())
	r.CountCodes(&got)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("%T.CountCodes: got %d, want %d from %+v", reply, got, want, r)
	}
}

type codeList []event.Code

func (l *codeList) Count(code event.Code) { *l = append(*l, code) }

// fill gives every slice in v two elements and every error code a distinct value, which it appends to l.
func (l *codeList) fill(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.Type() == reflect.TypeFor[event.Code]():
		l.Count(event.Code(len(*l) + 1))
		v.SetInt(int64(len(*l)))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			l.fill(v.Field(i))
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		l.fill(v.Index(0))
		l.fill(v.Index(1))
	}
}

// serveOnNewBroker sends req to a standalone broker on an empty in-memory disk and returns the response.
func serveOnNewBroker(t *testing.T, req event.Body) event.Body {
	t.Helper()
	cfg := brokertest.Tiny(rand.New(1))
	cfg.Node, cfg.Endpoints = 1, []event.Endpoint{{Host: "localhost", Port: 9092}}
	b, err := broker.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	worker, disk, now := b.Workers()[0], memdisk.New(), event.Second
	queue := []event.Event{{Kind: event.KindStart}, {Kind: event.KindRequest, RequestID: requestID, Body: req}}
	for now < 3*event.Second { // before any of the examples' timeouts
		ev := event.Event{Kind: event.KindTick}
		if len(queue) > 0 {
			ev, queue = queue[0], queue[1:]
		} else {
			now += event.Millisecond
		}
		ev.Now = now
		var out event.Buf
		worker.Step(&ev, &out)
		for _, e := range out.Effects() {
			switch e.Op {
			case event.OpReply:
				return e.Body
			case event.OpHalt, event.OpCloseConn:
				t.Fatalf("got %s, want a response", &e)
			case event.OpRelease:
			default:
				queue = append(queue, disk.Do(&e))
			}
		}
	}
	t.Fatal("no response within 2s")
	return nil
}
