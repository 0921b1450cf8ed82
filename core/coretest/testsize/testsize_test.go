package testsize

import "testing"

// skipRecorder records a skip instead of ending the test.
type skipRecorder struct {
	*testing.T
	skipped bool
}

func (r *skipRecorder) Skipf(string, ...any) { r.skipped = true }

func TestSizes(t *testing.T) {
	for name, want := range map[string]Size{"": Short, "short": Short, "ci": CI, "nightly": Nightly} {
		t.Setenv("TEST_SIZE", name)
		if got := Pick(Short, CI, Nightly); got != want {
			t.Errorf("TEST_SIZE=%s: picked %s", name, got)
		}
		for _, least := range []Size{Short, CI, Nightly} {
			r := &skipRecorder{T: t}
			Require(r, least, "")
			if r.skipped != (want < least) {
				t.Errorf("TEST_SIZE=%s: a test of size %s has skipped=%t", name, least, r.skipped)
			}
		}
	}
}

func TestCurrent_RejectsUnknownSize(t *testing.T) {
	t.Setenv("TEST_SIZE", "huge")
	defer func() {
		if recover() == nil {
			t.Error("the size was accepted")
		}
	}()
	Current()
}

func TestSeed_Repeats(t *testing.T) {
	t.Setenv("TEST_SEED", "7")
	if got := Seed(t); got != 7 {
		t.Errorf("got seed %d, want 7", got)
	}
}
