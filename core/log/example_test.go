package log_test

import (
	"fmt"

	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
)

// The caller stores the batches. The log knows where each one is, which are durable, and where each leader epoch ends.
func Example() {
	var file []byte
	l := log.New(log.Settings{IndexInterval: 1}, 0)
	for _, epoch := range []int32{1, 1, 3} {
		builder := record.NewBuilder()
		builder.BaseOffset, builder.LeaderEpoch = l.End(), epoch
		builder.Add(0, nil, []byte("value"))
		batch := builder.Build()
		file = append(file, batch...)
		l.Append(batch)
	}
	l.Flush(3) // A caller with a real file syncs it first.
	fmt.Printf("end %d, flushed %d, last epoch %d, %d bytes\n", l.End(), l.Flushed(), l.LastEpoch(), len(file))

	// A new leader has no record of epoch 3, so this replica keeps only the earlier epochs.
	_, end := l.EndOffsetFor(2)
	_, size := l.Locate(end)
	file = file[:size]
	l.Truncate(end, size, 0)
	fmt.Printf("end %d, flushed %d, last epoch %d, %d bytes\n", l.End(), l.Flushed(), l.LastEpoch(), len(file))

	// Output:
	// end 3, flushed 3, last epoch 3, 219 bytes
	// end 2, flushed 2, last epoch 1, 146 bytes
}
