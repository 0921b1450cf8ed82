package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestPatience(t *testing.T) {
	fetch := &event.Fetch{MaxWaitMs: 50, MinBytes: 1, MaxBytes: 1000}
	produce := &event.Produce{TimeoutMs: 50}
	got := func(code event.Code, records ...[]byte) *event.FetchReply {
		return &event.FetchReply{Partitions: []event.FetchPartitionReply{{}, {Code: code, Records: records}}}
	}
	told := func(code event.Code) *event.ProduceReply { return answer(code, -1) }
	for _, tt := range []struct {
		name           string
		request, reply event.Body
		after          event.Time // it came
		want           string
	}{
		{"nothing, too early", fetch, got(event.CodeNone), 50*event.Millisecond - 1, "O34"},
		{"nothing, in time", fetch, got(event.CodeNone), 50 * event.Millisecond, ""},
		{"a session without news, too early", fetch, &event.FetchReply{Session: 1}, 1, "O34"},
		{"a record", fetch, got(event.CodeNone, []byte("record")), 1, ""},
		{"an error", fetch, got(event.CodeOffsetOutOfRange), 1, ""},
		{"a session that is not there", fetch, &event.FetchReply{Code: event.CodeFetchSessionIDNotFound}, 1, ""},
		{"nothing wanted", &event.Fetch{MaxWaitMs: 50, MaxBytes: 1000}, got(event.CodeNone), 1, ""},
		{"timed out, too early", produce, told(event.CodeRequestTimedOut), 49 * event.Millisecond, "O34"},
		{"timed out", produce, told(event.CodeRequestTimedOut), 51 * event.Millisecond, ""},
		{"acknowledged", produce, told(event.CodeNone), 1, ""},
	} {
		p, requestID := &patience{}, event.RequestID{Conn: 1, Seq: 7}
		p.applied(&event.Event{Kind: event.KindRequest, Now: event.Second, RequestID: requestID, Body: tt.request})
		p.applied(&event.Event{Kind: event.KindTick, Now: event.Second + tt.after})
		if got := p.replied(requestID, tt.request, tt.reply).law; got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
