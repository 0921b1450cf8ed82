package conn

import "testing"

// N-2, N-5: waiting responses stop the reading by their number alone, and leave in the order of Respond.
func TestUnordered_ReadsWhileOutputWaits(t *testing.T) {
	c := New(1, Limits{Unordered: true, InFlight: 4, Held: 1000})
	read := func() {
		t.Helper()
		wanted := c.WantRead()
		c.Feed([]byte{0, 0, 0, 8, 11: 0})
		if _, _, ok := c.Next(); !ok || !wanted {
			t.Fatalf("got WantRead %v and Next %v, want both true", wanted, ok)
		}
	}
	respond := func(seq uint64) { c.Respond(seq, [][]byte{{byte(seq), outputBytes: 0}}, nil) }
	read()
	read()
	read()
	respond(2)
	respond(1)
	read()
	respond(3)
	if c.WantRead() {
		t.Error("got WantRead with 4 responses outstanding, want back-pressure")
	}
	for _, want := range []byte{2, 1, 3} {
		if out := c.Output(); len(out) != 1 || out[0][0] != want {
			t.Fatalf("got %d responses, want only that to request %d", len(out), want)
		}
	}
	if !c.WantRead() || c.Held() != 8 {
		t.Errorf("got WantRead %v and %d bytes held, want true and 8", c.WantRead(), c.Held())
	}
}
