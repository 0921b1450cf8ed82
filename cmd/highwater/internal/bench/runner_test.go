package bench

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/load"
)

func TestClose_KeepsTopicAfterFailure(t *testing.T) {
	for _, keep := range []bool{true, false} {
		var contacted atomic.Bool
		seeds := []string{"127.0.0.1:1"}
		r := runner{bootstrap: seeds, keep: keep, progress: io.Discard, plan: load.Plan{
			Seeds: seeds, Topic: "t", Timeout: time.Minute, Leaders: map[int32]string{0: seeds[0]},
			Dial: func(context.Context, string, string) (net.Conn, error) {
				contacted.Store(true)
				return nil, io.ErrClosedPipe
			},
		}}
		if err := r.close(context.Canceled); err == nil || contacted.Load() == keep {
			t.Errorf("keep=%v: got error %v, deletion attempted: %v", keep, err, contacted.Load())
		}
	}
}
