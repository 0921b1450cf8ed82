package verify

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
)

func TestCheck_CountsRecords(t *testing.T) {
	log := func(from int64, numbers ...uint64) []*history.Op {
		read := &history.Op{
			Kind: history.Fetch, Invoke: 90, Return: 91, Outcome: history.OK, Final: true,
			HighWatermark: from + int64(len(numbers)),
		}
		for i, n := range numbers {
			read.Records = append(read.Records, history.Record{Offset: from + int64(i), Value: history.NewValue(0, n)})
		}
		ops := []*history.Op{read}
		for n := range uint64(3) { // acknowledged at offsets 0, 1, 2
			ops = append(ops, &history.Op{
				Kind: history.Produce, Invoke: 2*n + 1, Return: 2*n + 2, Outcome: history.OK, Acks: -1, Attempts: 1,
				PID: -1, Values: []history.Value{history.NewValue(0, n)}, Offset: int64(n),
			})
		}
		return ops
	}
	for _, tc := range []struct {
		name             string
		ops              []*history.Op
		lost, duplicated int64
		want             property.Name
	}{
		{"complete", log(0, 0, 1, 2), 0, 0, ""},
		{"tail lost", log(0, 0, 1), 1, 0, property.LostRecord},
		{"duplicate", log(0, 0, 1, 2, 1), 0, 1, property.Idempotence},
		{"first record replaces the second", log(0, 0, 0, 2), 1, 1, property.Linearizability},
		{"log start advanced", log(1, 1, 2), 1, 0, property.LostRecord},
	} {
		var r results
		(&round{number: 1, ops: tc.ops}).check(&r)
		found := slices.ContainsFunc(r.anomalies, func(a Anomaly) bool { return a.Property == tc.want })
		if n := r.totals; n.Records != 3 || n.Lost != tc.lost || n.Duplicated != tc.duplicated ||
			!found && (tc.want != "" || len(r.anomalies) > 0) {
			t.Errorf("%s: %+v %+v", tc.name, n, r.anomalies)
		}
	}
}

func TestRecorder_CarriesOnlyTheLatest(t *testing.T) {
	run := &Run{}
	h, by := &recorder{run: run}, run.newCaller()
	for range 3 * maxCarried {
		h.begin(by, &history.Op{})
	}
	h.take(func(*history.Op) bool { return true })
	if len(h.ops) != maxCarried || h.ops[0].N != 2*maxCarried {
		t.Errorf("carried %d operations from number %d", len(h.ops), h.ops[0].N)
	}
}

// Apache Kafka 4.4.0 has returned offset 165 to a consumer in a response whose high watermark was 165.
func TestConsumer_AllowsAnEarlyHighWatermarkExceptOnHighwater(t *testing.T) {
	for _, highwater := range []bool{false, true} {
		run := &Run{highwater: highwater, results: &results{}}
		h, v := &recorder{run: run}, history.NewValue(9, 1)
		p := newPartition(h, &topic{name: "t"}, 0, history.Fetch)
		write := p.newOp(history.Produce)
		write.Values = []history.Value{v}
		h.begin(run.newCaller(), write)
		p.consumer.next.Store(165)
		r := newRecord(v, time.Now())
		r.Offset = 165
		p.consumer.recordFetch(&kgo.FetchPartition{HighWatermark: 165, Records: []*kgo.Record{r}}, h.now())
		(&round{ops: h.ops}).check(run.results)
		if got := run.results.anomalies; (len(got) > 0) != highwater {
			t.Errorf("highwater=%t: %+v", highwater, got)
		}
	}
}
