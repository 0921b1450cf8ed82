package golden

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPlay_ReplacesOnlyOutput(t *testing.T) {
	do := func(words []string) ([]string, error) {
		if words[0] == "break" {
			return []string{"broken"}, errors.New("failed")
		}
		return words[1:], nil
	}
	for _, c := range []struct{ name, script, want, err string }{
		{"output changes", "# two words\nsay a b\n| c\n\nsay\n", "# two words\nsay a b\n| a\n| b\n\nsay\n", ""},
		{"command fails", "break it\n| whole\nsay a\n", "break it\n| broken\n", "break it: failed"},
	} {
		got, err := Play(c.script, do)
		if got != c.want || (err == nil) != (c.err == "") || err != nil && err.Error() != c.err {
			t.Errorf("%s: %q, %v", c.name, got, err)
		}
	}
}

// recorder is a T that records its failures.
type recorder struct{ output []string }

func (v *recorder) Helper() {}
func (v *recorder) Errorf(format string, args ...any) {
	v.output = append(v.output, fmt.Sprintf(format, args...))
}
func (v *recorder) Fatal(args ...any) { v.output = append(v.output, fmt.Sprint(args...)) }

func TestFile_ComparesAndUpdates(t *testing.T) {
	defer func(before bool) { *update = before }(*update)
	path := filepath.Join(t.TempDir(), "output.txt")
	for _, c := range []struct {
		update bool
		got    string
		fails  string
	}{
		{false, "one", "no such file"},
		{true, "one", ""},
		{false, "one", ""},
		{false, "two", "got:\ntwo"},
	} {
		v := &recorder{}
		*update = c.update
		File(v, path, c.got)
		if output := strings.Join(v.output, "\n"); (output == "") != (c.fails == "") ||
			!strings.Contains(output, c.fails) {
			t.Errorf("%+v: %q", c, output)
		}
	}
	if p, err := os.ReadFile(path); err != nil || string(p) != "one" {
		t.Errorf("%q, %v", p, err)
	}
}

func TestFrozen_OnlyGrows(t *testing.T) {
	defer func(before bool) { *update = before }(*update)
	path := filepath.Join(t.TempDir(), "frozen.txt")
	for _, c := range []struct {
		update bool
		got    string
		fails  string
	}{
		{false, "b\n", "no such file"},
		{true, "b\n", ""},
		{false, "a\nb\n", "run with -update"},
		{true, "a\nb\n", ""},
		{true, "a\nc\n", "is frozen"},
		{false, "a\nb\n", ""},
	} {
		v := &recorder{}
		*update = c.update
		Frozen(v, path, c.got)
		if output := strings.Join(v.output, "\n"); (output == "") != (c.fails == "") ||
			!strings.Contains(output, c.fails) {
			t.Errorf("%+v: %q", c, output)
		}
	}
}
