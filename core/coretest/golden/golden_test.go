package golden

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPlay_SaysWhatIsNewAndKeepsTheRest(t *testing.T) {
	do := func(words []string) ([]string, error) {
		if words[0] == "break" {
			return []string{"broken"}, errors.New("a law")
		}
		return words[1:], nil
	}
	for _, c := range []struct{ name, script, want, err string }{
		{"an answer changes", "# two words\nsay a b\n| c\n\nsay\n", "# two words\nsay a b\n| a\n| b\n\nsay\n", ""},
		{"a law is broken", "break it\n| whole\nsay a\n", "break it\n| broken\n", "break it: a law"},
	} {
		got, err := Play(c.script, do)
		if got != c.want || (err == nil) != (c.err == "") || err != nil && err.Error() != c.err {
			t.Errorf("%s: %q, %v", c.name, got, err)
		}
	}
}

// verdict is a test that may fail.
type verdict struct{ said []string }

func (v *verdict) Helper() {}
func (v *verdict) Errorf(format string, args ...any) {
	v.said = append(v.said, fmt.Sprintf(format, args...))
}
func (v *verdict) Fatal(args ...any) { v.said = append(v.said, fmt.Sprint(args...)) }

func TestFile_IsHeldToWhatWasRead(t *testing.T) {
	defer func(before bool) { *update = before }(*update)
	path := filepath.Join(t.TempDir(), "said.txt")
	for _, c := range []struct {
		update bool
		got    string
		fails  string
	}{
		{false, "one", "no such file"},
		{true, "one", ""},
		{false, "one", ""},
		{false, "two", "now it says:\ntwo"},
	} {
		v := &verdict{}
		*update = c.update
		File(v, path, c.got)
		if said := strings.Join(v.said, "\n"); (said == "") != (c.fails == "") || !strings.Contains(said, c.fails) {
			t.Errorf("%+v: %q", c, said)
		}
	}
	if p, err := os.ReadFile(path); err != nil || string(p) != "one" {
		t.Errorf("%q, %v", p, err)
	}
}
