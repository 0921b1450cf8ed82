package records

import (
	"strings"
	"testing"
	"time"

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
