package golden

import (
	"flag"
	"os" //pure:ok testdata is read, in tests alone
)

var update = flag.Bool("update", false, "write the files anew that tests compare with: read the difference") //pure:ok a flag of tests

// T is what a comparison needs of a test.
type T interface {
	Helper()
	Errorf(format string, args ...any)
	Fatal(args ...any)
}

// Updating reports whether files are to be written anew.
func Updating() bool { return *update }

// File fails t unless the file at path holds got. With -update it does afterwards.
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
		t.Errorf("%s differs (-update writes it anew); now it says:\n%s", path, got)
	}
}
