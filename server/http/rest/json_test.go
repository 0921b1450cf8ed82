package rest

import (
	"bytes"
	stdjson "encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/admin/logs"
)

// scanAgrees fails if Scan accepts a body that reflection refuses or decodes differently.
func scanAgrees(t rapid.TB, body []byte) (accepted bool) {
	got, want := publication{Acks: "all"}, publication{Acks: "all"}
	scratch := bytes.Clone(body)
	got.decoded = make([]byte, 0, len(body)+1)
	accepted = got.Scan(scratch)
	clear(scratch)
	if accepted {
		if err := json.Unmarshal(body, &want, json.RejectUnknownMembers(true)); err != nil {
			t.Fatalf("Scan accepts %q: %v", body, err)
		}
	}
	for i := range want.Messages {
		m := &want.Messages[i]
		m.Key, m.HeaderList = nil, append([]header(nil), m.HeaderList...)
	}
	got.decoded, got.Messages = nil, append(messageList(nil), got.Messages...)
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%q: got %+v, want %+v", body, got, want)
	}
	return accepted
}

var validBodies = []string{
	`{"messages":[{"value":"` + strings.Repeat("aGV/bG+8", 20) + `YQ==","key":"k"},{"value":null,"key":""}]}`,
	` { "acks" : "1", "messages" : [ { "value" : "a\/8=", ` +
		`"key" : "\u00e9\"é\ud83d\ude00" , "partition" : 10 } ] }` + "\n",
	`{"messages":[{"value":"","key":null,"key_base64":"/w==","timestamp":0,"headers":{"a":null,"b":"c\n"}}]}`,
	`{"messages":[{"value":"","headers":{},"header_list":[{"key":"h","value":"/w=="},{"value":null},{}]}],` +
		`"producer":"eyJpIjoxLCJlIjowfQ"}`,
}

func FuzzScan(f *testing.F) {
	for _, body := range validBodies {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) { scanAgrees(t, body) })
}

// Each valid body is also tried with every byte replaced, inserted or removed, and with every part repeated.
func TestScan_AgreesWithReflection(t *testing.T) {
	for _, body := range validBodies {
		if !scanAgrees(t, []byte(body)) {
			t.Errorf("Scan refuses %s", body)
		}
		for i := range len(body) {
			for c := range 256 {
				scanAgrees(t, []byte(body[:i]+string([]byte{byte(c)})+body[i+1:]))
				scanAgrees(t, []byte(body[:i]+string([]byte{byte(c)})+body[i:]))
			}
			for end := i; end <= len(body); end++ {
				scanAgrees(t, []byte(body[:i]+body[end:]))
				scanAgrees(t, []byte(body[:end]+body[i:]))
			}
		}
	}
	many := `{"messages":[{"value":""}` + strings.Repeat(`,{"value":""}`, maxMessages-1)
	if !scanAgrees(t, []byte(many+"]}")) || scanAgrees(t, []byte(many+`,{"value":""}]}`)) {
		t.Errorf("the limit is not %d messages", maxMessages)
	}
}

func TestEncode_AgreesWithReflection(t *testing.T) {
	data := rapid.OneOf(rapid.SliceOfN(rapid.Byte(), 0, 200), rapid.SampledFrom([][]byte{nil, {}, {'a'}, {'b'}}),
		rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) }))
	headers := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) record.Header {
		return record.Header{Key: strings.ToValidUTF8(string(data.Draw(t, "name")), ""), Value: data.Draw(t, "value")}
	}), 0, 12)
	rapid.Check(t, func(t *rapid.T) {
		agree := func(got []byte, v any) {
			if want, err := stdjson.Marshal(v); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("got %s, want %s, %v", got, want, err)
			}
		}
		builder, number := record.NewBuilder(), rapid.Int64()
		builder.Add(0, data.Draw(t, "key"), data.Draw(t, "value"), headers.Draw(t, "headers")...)
		b := builder.Build()
		if err := b.WalkStored(b.Records(), func(stored *record.Record) error {
			r := logs.Record{Record: stored, Offset: number.Draw(t, "offset"), Timestamp: number.Draw(t, "time")}
			agree(appendMessage(nil, r), newOutgoing(r))
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		placements := []placement{{Partition: 1, Offset: number.Draw(t, "offset")}, {Duplicate: true}}
		agree(appendPlacements(nil, placements), placements)
	})
}

// outgoing defines the JSON of a message. KeyBytes and HeaderList are set only if Key and Headers would lose data.
type outgoing struct {
	Offset     int64              `json:"offset"`
	Timestamp  int64              `json:"timestamp"`
	Key        *string            `json:"key"`
	KeyBytes   []byte             `json:"key_base64,omitempty"`
	Value      []byte             `json:"value"`
	Headers    map[string]*string `json:"headers"`
	HeaderList []header           `json:"header_list,omitempty"`
}

func newOutgoing(r logs.Record) outgoing {
	m := outgoing{Offset: r.Offset, Timestamp: r.Timestamp, Value: bytes.Clone(r.Value), Headers: map[string]*string{}}
	if utf8.Valid(r.Key) {
		m.Key = text(r.Key)
	} else {
		m.KeyBytes = bytes.Clone(r.Key)
	}
	// A JSON object has no order, so Headers stands for the order of its names, as in recordHeaders.
	var previous []byte
	sorted := true
	for key, value := range r.Headers() {
		if utf8.Valid(value) {
			m.Headers[string(key)] = text(value)
		}
		sorted = sorted && bytes.Compare(previous, key) <= 0
		previous = key
	}
	if len(m.Headers) < r.HeaderCount || !sorted {
		for key, value := range r.Headers() {
			m.HeaderList = append(m.HeaderList, header{string(key), bytes.Clone(value)})
		}
	}
	return m
}

func text(data []byte) *string {
	if data == nil {
		return nil
	}
	return new(string(data))
}
