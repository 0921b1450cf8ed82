package api

import (
	"bytes"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	image "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// exchange passes req through a, and returns the client's view of the response from serve.
func exchange(t *testing.T, a *API, req kmsg.Request, serve func(event.Body) event.Body) kmsg.Response {
	t.Helper()
	out := a.Decode(requestID, frameOf(req))
	bufs := out.Response
	if out.Body != nil {
		bufs, _ = a.Encode(out.Pending, serve(out.Body))
	}
	return clientReads(t, req, bytes.Join(bufs, nil))
}

func TestDescribeNode_HasConditionsUnlessDenied(t *testing.T) {
	table, op := &condition.Table{}, &event.DescribeNode{}
	table.Report(finding.DiskStalled, "/data", "no response")
	for code, want := range map[event.Code]int{event.CodeNone: 1, event.CodeClusterAuthorizationFailed: 0} {
		serve := func(event.Body) event.Body { return op.ErrorReply(event.Failure{Code: code}) }
		resp := exchange(t, New(Config{Conditions: table}), kafka.OperationRequest(op), serve)
		reply, err := kafka.ReadOperationReply(op, resp.(*kmsg.DescribeClusterResponse))
		if err != nil || reply.Outcome().Code != code || len(reply.(*event.DescribeNodeReply).Conditions) != want {
			t.Errorf("%s: got %+v, %v; want %d conditions", code, reply, err, want)
		}
	}
}

// Every operation has a handler, and can be forwarded if the controller decides it.
func TestOperations_AreComplete(t *testing.T) {
	generated, _ := os.ReadFile("../../core/event/wire_generated.go")
	names := regexp.MustCompile(`\(\*(\w+)\) operation\(`).FindAllSubmatch(generated, -1)
	if len(names) == 0 {
		t.Fatal("found no operations")
	}
	client := &event.Identity{Principal: "User:u"}
	settings, _ := image.NewSettings([]event.ConfigEntry{{Key: image.Authorizer, Value: acl.StandardAuthorizer}}, 0)
	for _, name := range names {
		t.Run(string(name[1]), func(t *testing.T) {
			m, err := event.Unmarshal(event.Marshal(nil, &emptyMessage{name: string(name[1])}))
			if err != nil {
				t.Fatal(err)
			}
			op := m.(event.Operation)
			d := acl.NewGuard(settings).Screen(image.New(event.UUID{}), client, op, &event.Buf{})
			if d.Request == nil && d.Reply == nil {
				t.Error("core/acl has no rule")
			}
			reply := serveOnNewBroker(t, op)
			if !answers(op, reply) {
				t.Fatalf("got %T, want the type of ErrorReply", reply)
			}
			if op.Descriptor().Route == event.RouteController {
				checkForwarding(t, op, reply)
			}
		})
	}
}

// emptyMessage is encoded like the zero value of the named type.
type emptyMessage struct {
	event.PIDRequest
	name string
}

func (m *emptyMessage) WireName() string { return m.name }

func TestDescribeQuorum_CarriesDetails(t *testing.T) {
	want := &event.DescribeQuorumReply{BrokenLinks: []event.Link{{To: 1}}, Healing: &event.HealingStatus{Moves: 2}}
	want.Duplicates = []event.Duplicate{{Node: 4, Address: "h:1"}}
	resp := exchange(t, New(Config{}), example(kafka.KeyDescribeQuorum, 2), func(event.Body) event.Body { return want })
	got := QuorumDetails(resp.(*kmsg.DescribeQuorumResponse))
	if !slices.Equal(got.BrokenLinks, want.BrokenLinks) || !reflect.DeepEqual(got.Healing, want.Healing) ||
		!slices.Equal(got.Duplicates, want.Duplicates) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// Kafka's limit on strings applies to the names in operations, but not to the entries that a standby owns.
func TestOperations_LimitOnlyNames(t *testing.T) {
	long := strings.Repeat("x", image.MaxMirrorOwned)
	checkForwarding(t, &event.CreateMirror{Owned: []byte(long)}, &event.AdminReply{})
	if !validMessage(&event.Forward{Request: &event.ReportMirror{Owned: &long}}) {
		t.Error("the controller refuses the largest report of a mirror")
	}
	resp := exchange(t, New(Config{}), kafka.OperationRequest(&event.DeleteMirror{Mirror: long}), nil)
	if code := event.Code(resp.(*kmsg.DescribeClusterResponse).ErrorCode); code != event.CodeInvalidRequest {
		t.Errorf("a long name gets %s", code)
	}
}
