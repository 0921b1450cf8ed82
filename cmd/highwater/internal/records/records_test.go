package records

import (
	"strings"
	"testing"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The vectors come from Kafka's murmur2 test (UtilsTest). The partitioner clears the sign bit before taking the
// modulus.
func TestPartitioner_AgreesWithTheJavaClient(t *testing.T) {
	for _, c := range []struct {
		key     string
		murmur2 int32
	}{
		{"21", -973932308},
		{"foobar", -790332482},
		{"a-little-bit-long-string", -985981536},
		{"a-little-bit-longer-string", -1486304829},
		{"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971},
		{"abc", 479470107},
	} {
		for _, partitions := range []int{1, 2, 7, 12, 100, 1000} {
			want := int(c.murmur2&0x7fffffff) % partitions
			got := javaPartitioner().ForTopic("t").Partition(kgo.KeyStringRecord(c.key, "v"), partitions)
			if got != want {
				t.Errorf("key %q with %d partitions: got partition %d, want %d", c.key, partitions, got, want)
			}
		}
	}
}

func TestRecordJSON_PreservesBinaryData(t *testing.T) {
	r := &kgo.Record{
		Topic: "t", Partition: 2, Offset: 9, Timestamp: time.UnixMilli(5), Key: []byte{0xff, 0}, Value: []byte(`a"b`),
	}
	want := `{"topic":"t","partition":2,"offset":9,"timestamp_ms":5,"key_base64":"/wA=","value":"a\"b"}` + "\n"
	if got := string(appendRecordJSON(nil, r)); got != want {
		t.Errorf("got %s want %s", got, want)
	}
	if got := string(appendRecordJSON(nil, &kgo.Record{Value: []byte{}})); !strings.Contains(got, `"value":""`) {
		t.Errorf("got %s, want an empty string value", got)
	}
}

// The parser must accept exactly what a JSON library reads as the same record, whatever is inserted or removed.
func TestRecordParser_AgreesWithALibrary(t *testing.T) {
	const line = `{"topic":"t","partition":10,"offset":-1,"key_base64":"/wA=","value":"a\"\u00e9 é",` +
		`"headers":[{"key":"h","value":null},{"key":""}],"timestamp_ms":5}`
	var p recordParser
	check := func(text string) {
		var want struct {
			Topic     string `json:"topic"`
			Partition int32  `json:"partition"`
			Offset    int64  `json:"offset"`
			Timestamp int64  `json:"timestamp_ms"`
			Key       []byte `json:"key_base64"`
			Value     string `json:"value"`
			Headers   []struct {
				Key   string  `json:"key"`
				Value *string `json:"value"`
			} `json:"headers"`
		}
		invalid := json.Unmarshal([]byte(text), &want, json.RejectUnknownMembers(true))
		r, err := p.parse([]byte(text))
		switch {
		case err != nil && invalid == nil && want.Offset >= -1 && want.Partition >= 0 && want.Timestamp >= 0,
			err == nil && invalid != nil:
			t.Errorf("%s: got %v, want %v", text, err, invalid)
		case err == nil && (string(r.Key) != string(want.Key) || string(r.Value) != want.Value ||
			r.Partition != want.Partition || r.Timestamp.UnixMilli() != want.Timestamp ||
			r.Headers[0].Key != want.Headers[0].Key):
			t.Errorf("%s: got %+v, want %+v", text, r, want)
		}
	}
	for i := range len(line) {
		check(line[:i])
		check(line[:i] + line[i+1:])
		for _, c := range []byte("\x00\t \"\\,:{}[]-.0e\xff") {
			check(line[:i] + string([]byte{c}) + line[i:])
		}
	}
}
