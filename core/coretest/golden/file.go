package golden

import (
	"flag"
	"os" //pure:ok testdata is read, test-only code
)

var update = flag.Bool("update", false, "rewrite golden files with the current output") //pure:ok test flag

// T is the subset of testing.TB that File uses.
type T interface {
	Helper()
	Errorf(format string, args ...any)
	Fatal(args ...any)
}

// Updating reports whether the -update flag is set.
func Updating() bool { return *update }

// File fails t unless the file at path equals got. With -update, it writes got to the file instead.
func File(t T, path, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s differs (run with -update to rewrite it); got:\n%s", path, got)
	}
}
