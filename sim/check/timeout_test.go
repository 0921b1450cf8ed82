package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

func TestTimeoutChecker(t *testing.T) {
	fetch := &event.Fetch{MaxWaitMs: 50, MinBytes: 1, MaxBytes: 1000}
	produce := &event.Produce{TimeoutMs: 50, Partitions: []event.ProducePartition{{}}}
	rejected := &event.Produce{
		TimeoutMs: 50, Partitions: []event.ProducePartition{{Rejected: event.CodeRequestTimedOut}},
	}
	got := func(code event.Code, records ...[]byte) *event.FetchReply {
		return &event.FetchReply{Partitions: []event.FetchPartitionReply{{}, {Code: code, Records: records}}}
	}
	reported := func(code event.Code) *event.ProduceReply { return produceReply(code, -1) }
	for _, tt := range []struct {
		name           string
		request, reply event.Body
		after          event.Time // time from request to response
		want           property.Name
	}{
		{"empty, too early", fetch, got(event.CodeNone), 50*event.Millisecond - 1, property.RequestTimeout},
		{"empty, on time", fetch, got(event.CodeNone), 50 * event.Millisecond, ""},
		{"empty incremental fetch, too early", fetch, &event.FetchReply{Session: 1}, 1, property.RequestTimeout},
		{"a record", fetch, got(event.CodeNone, []byte("record")), 1, ""},
		{"an error", fetch, got(event.CodeOffsetOutOfRange), 1, ""},
		{"unknown session", fetch, &event.FetchReply{Code: event.CodeFetchSessionIDNotFound}, 1, ""},
		{"zero min bytes", &event.Fetch{MaxWaitMs: 50, MaxBytes: 1000}, got(event.CodeNone), 1, ""},
		{"timed out, too early", produce, reported(event.CodeRequestTimedOut), 49 * event.Millisecond,
			property.RequestTimeout},
		{"timed out", produce, reported(event.CodeRequestTimedOut), 51 * event.Millisecond, ""},
		{"validation timed out", rejected, reported(event.CodeRequestTimedOut), 1, ""},
		{"acknowledged", produce, reported(event.CodeNone), 1, ""},
	} {
		p, requestID := &timeoutChecker{}, event.RequestID{Conn: 1, Seq: 7}
		p.onEvent(&event.Event{Kind: event.KindRequest, Now: event.Second, RequestID: requestID, Body: tt.request})
		p.onEvent(&event.Event{Kind: event.KindTick, Now: event.Second + tt.after})
		if got := p.onReply(requestID, tt.request, tt.reply).Property; got != tt.want {
			t.Errorf("%s: got violation %q, want %q", tt.name, got, tt.want)
		}
	}
}
