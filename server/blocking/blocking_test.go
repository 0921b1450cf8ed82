package blocking

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestCall_HungFunctionRunsOnceAndDelaysCallersOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Call[int]
		if n, finished := c.Do(t.Context(), time.Second, func() int { return 1 }); n != 1 || !finished {
			t.Fatalf("Do = %d, %t", n, finished)
		}
		release, calls, began := make(chan struct{}), 0, time.Now()
		hang := func() int {
			calls++
			<-release
			return 2
		}
		for range 100 {
			if n, finished := c.Do(t.Context(), time.Second, hang); n != 1 || finished {
				t.Fatalf("Do = %d, %t, want the earlier result", n, finished)
			}
		}
		close(release)
		synctest.Wait()
		if s := c.State(); calls != 1 || time.Since(began) != time.Second || s != (State[int]{2, false, time.Second}) {
			t.Fatalf("%d calls in %s, state %+v", calls, time.Since(began), s)
		}
	})
}

func TestWriter_QueuesAndThenDropsWhileBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, pipe := io.Pipe()
		w := NewWriter(pipe)
		w.SetNotice(func(n int) []byte { return fmt.Appendf(nil, "[%d dropped]", n) })
		began, half := time.Now(), strings.Repeat("x", maxQueued/2)
		for _, text := range []string{"first", half, "second", half, "third"} {
			_, _ = io.WriteString(w, text)
		}
		if blocked, dropped := w.Blocked(); blocked != writeLimit || dropped != 2 || time.Since(began) != writeLimit {
			t.Fatalf("blocked for %s with %d dropped, after %s", blocked, dropped, time.Since(began))
		}
		var got bytes.Buffer
		go func() { _, _ = got.ReadFrom(r) }()
		w.Flush(time.Second)
		_, _ = io.WriteString(w, "last")
		_ = pipe.Close()
		synctest.Wait()
		if got := strings.Replace(got.String(), half, " ", 1); got != "first second[2 dropped]last" {
			t.Fatalf("output = %.100q", got)
		}
	})
}
