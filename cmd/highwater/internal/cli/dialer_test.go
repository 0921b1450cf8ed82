package cli

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// A client takes turns between its seeds and does not always retry a refused connection, so it must not get any seed
// that has failed or hangs.
func TestDialer_KeepsOnlyRespondingSeeds(t *testing.T) {
	ended := make(chan struct{})
	close(ended)
	d := &Dialer{ctx: t.Context(), timeout: time.Minute, probes: map[string]*probe{
		"up:9092":   {done: ended},
		"down:9092": {done: ended, err: errors.New("connection refused")},
		"hung:9092": {done: make(chan struct{})},
	}}
	got := d.responding([]string{"up:9092", "down:9092", "hung:9092"})
	if want := []string{"up:9092"}; !slices.Equal(got, want) {
		t.Errorf("got seeds %q, want %q", got, want)
	}
}
