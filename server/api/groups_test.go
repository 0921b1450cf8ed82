package api

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// groupExampleOf returns a request for a group API in which every field has a distinct value.
func groupExampleOf(key kafka.Key) kmsg.Request {
	if !isGroupAPI(key) {
		return nil
	}
	req := kmsg.RequestForKey(int16(key))
	fillDistinct(reflect.ValueOf(req).Elem(), "", new(0))
	if fetch, ok := req.(*kmsg.ShareFetchRequest); ok {
		fetch.ShareAcquireMode, fetch.IsRenewAck = 1, false
	}
	if join, ok := req.(*kmsg.StreamsGroupHeartbeatRequest); ok {
		none := []kmsg.TaskIDs{}
		join.MemberEpoch, join.ActiveTasks, join.StandbyTasks, join.WarmupTasks = 0, none, none, none
		for i := range join.Topology.Subtopologies {
			join.Topology.Subtopologies[i].SourceTopicRegex = nil
		}
	}
	return req
}

func isGroupAPI(key kafka.Key) bool {
	return slices.Contains([]kafka.Key{
		8, 9, 11, 12, 13, 14, 15, 16, 24, 25, 26, 27, 28, 42, 47, 65, 66, 68, 69, 76, 77, 78, 79, 88, 89, 90, 91, 92,
	}, key)
}

// fillDistinct gives slices two elements, and numbers and names all other fields. It leaves error codes at zero.
func fillDistinct(v reflect.Value, name string, n *int) {
	*n++
	switch {
	case !v.CanSet() || name == "Code":
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			fillDistinct(v.Field(i), v.Type().Field(i).Name, n)
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fillDistinct(v.Index(0), name, n)
		fillDistinct(v.Index(1), name, n)
	case v.Kind() == reflect.Array:
		fillDistinct(v.Index(0), name, n)
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillDistinct(v.Elem(), name, n)
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprint(name, *n))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(int64(*n))
	case v.CanUint():
		v.SetUint(uint64(*n))
	}
}

// groupReply returns a response to a group request: the given error, or one with every field set.
func groupReply(body event.Body, code event.Code) event.Body {
	req, ok := body.(event.Rejectable)
	_, markers := body.(*event.WriteTxnMarkers)
	_, share := body.(*event.ShareFetch)
	if !ok || !markers && !share &&
		req.Descriptor().Route != event.RouteGroups && req.Descriptor().Route != event.RouteTransactions {
		return nil
	}
	reply, items := req.ErrorReply(event.Failure{Code: code}), 0
	if code != event.CodeNone {
		return reply
	}
	switch b := body.(type) {
	case *event.GroupBatch:
		if len(b.Items) > 2 {
			reply = req.ErrorReply(event.Failure{Code: event.CodeNotCoordinator})
		}
		for i, item := range b.Items[:min(len(b.Items), 2)] {
			reply.(*event.GroupBatchReply).Items[i] = groupReply(item, event.Code(i)*event.CodeNotCoordinator)
		}
		return reply
	case *event.OffsetCommit:
		for _, t := range b.Topics {
			items += len(t.Partitions)
		}
	case *event.OffsetDelete:
		for _, t := range b.Topics {
			items += len(t.Partitions)
		}
	case *event.TxnOffsetCommit:
		return groupReply(&b.OffsetCommit, code)
	case *event.AddPartitionsToTxn:
		for _, t := range b.Topics {
			items += len(t.Partitions)
		}
	case *event.WriteTxnMarkers:
		items = len(b.Markers)
	case *event.LeaveGroup:
		items = len(b.Members)
	default:
		fillDistinct(reflect.ValueOf(reply).Elem(), "", new(0))
		return reply
	}
	codes := make([]event.Code, items)
	for i := range codes {
		codes[i] = event.Code(i % 100)
	}
	return &event.GroupReply{Items: codes}
}

// firstErrorCode returns the first non-zero ErrorCode field in v.
func firstErrorCode(v reflect.Value) (code event.Code) {
	for i := 0; v.Kind() == reflect.Slice && i < v.Len(); i++ {
		code = cmp.Or(code, firstErrorCode(v.Index(i)))
	}
	for i := 0; v.Kind() == reflect.Struct && i < v.NumField(); i++ {
		code = cmp.Or(code, firstErrorCode(v.Field(i)))
		if v.Type().Field(i).Name == "ErrorCode" {
			code = cmp.Or(code, event.Code(v.Field(i).Int()))
		}
	}
	return code
}

// Every version reports a group's error somewhere, with the substitutions that Kafka 4.4 makes.
func TestGroupErrors_ReachEveryVersion(t *testing.T) {
	a := New(Config{})
	eachVersion(func(row kafka.API, v int16) {
		if !isGroupAPI(row.Key) {
			return
		}
		want := map[event.Code]event.Code{14: 14, 16: 16, 69: 69}
		switch {
		case row.Key == kafka.KeyHeartbeat:
			want[14] = event.CodeNone
		case row.Key == kafka.KeySyncGroup:
			want[14] = event.CodeRebalanceInProgress
		case row.Key == kafka.KeyDescribeGroups && v < 6:
			want[69] = event.CodeNone
		case row.Key == kafka.KeyTxnOffsetCommit:
			before := func(version int16, old, code event.Code) {
				want[code] = code
				if v < version {
					want[code] = old
				}
			}
			before(2, 15, 14)
			before(4, 48, 120)
			before(6, 22, 69)
			before(6, 22, 113)
			want[90] = 47
		case row.Key >= kafka.KeyAddPartitionsToTxn && row.Key <= kafka.KeyEndTxn:
			want[90] = 90
			if v < 2 {
				want[90] = 47
			}
		}
		for code := range want {
			req := example(row.Key, v)
			out := a.Decode(requestID, frameOf(req))
			checkEncodes(t, a, out.Pending, groupReply(out.Body, event.CodeNone))
			bufs, _ := a.Encode(out.Pending, groupReply(out.Body, code))
			resp := clientReads(t, req, bytes.Join(bufs, nil))
			if got := firstErrorCode(reflect.ValueOf(resp).Elem()); got != want[code] {
				t.Errorf("%s v%d: error %d arrives as %d, want %d", row.Name, v, code, got, want[code])
			}
		}
	})
}

// The coordinator keeps parts of a request after its frame is reused.
func TestGroupRequests_DoNotAliasTheFrame(t *testing.T) {
	for _, row := range kafka.APIs() {
		if isGroupAPI(row.Key) {
			frame := frameOf(example(row.Key, row.Max))
			body := New(Config{}).Decode(requestID, frame).Body
			before := formatRequest(body)
			clear(frame)
			if formatRequest(body) != before {
				t.Errorf("%s changed with its frame", row.Name)
			}
		}
	}
}
