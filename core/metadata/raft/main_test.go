package raft

import (
	"flag"
	"os"
	"runtime/debug"
	"testing"
)

// TestMain raises rapid's default number of checks, which are cheap here, and relaxes the GC target because the
// exhaustive search allocates many short-lived objects.
func TestMain(m *testing.M) {
	flag.Parse()
	debug.SetGCPercent(400)
	if f := flag.Lookup("rapid.checks"); f.Value.String() == f.DefValue {
		if err := f.Value.Set("5000"); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}
