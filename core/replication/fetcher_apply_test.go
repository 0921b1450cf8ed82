package replication

import (
	"bytes"
	"runtime"
	"testing"
	"weak"

	"github.com/highwater-log/highwater/core/record"
)

// A follower that catches up gets fewer batches with each response.
func TestParseBatches_KeepsNoEarlierResponse(t *testing.T) {
	builder := record.NewBuilder()
	builder.Add(0, nil, []byte("value"))
	batch, s := builder.Build(), &Set{}
	var responses []weak.Pointer[byte]
	for n := 10; n > 0; n-- {
		data := bytes.Repeat(batch, n)
		responses = append(responses, weak.Make(&data[0]))
		s.parseBatches([][]byte{data})
	}
	runtime.GC()
	for i, response := range responses[:len(responses)-1] {
		if response.Value() != nil {
			t.Errorf("response %d is still in memory", i)
		}
	}
	runtime.KeepAlive(s)
}
