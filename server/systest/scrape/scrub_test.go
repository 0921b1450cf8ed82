package scrape

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// A byte rots in a segment, and nobody reads: the broker comes upon it by itself, tells it as it would a reader's, and stays ready.
func TestScrub_FindsRotThatNobodyReads(t *testing.T) {
	keys := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(keys, []byte("log.scrub.period.ms=300\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := newRig(t, "--config", keys)
	r.Start(t)
	fill(t, r.Address, 1)
	r.Stop(t)
	rot(t, r.Data)
	r.Start(t)
	if r.Hear(6*patience, `msg="damage found: the partition is offline for appends" topic=fill`) == "" {
		t.Fatal("the log does not say it")
	}
	n := r.until(t, "it is counted", func(n numbers) bool { return n.sum("highwater_scrub_damage_found_total") > 0 })
	if n.sum("highwater_scrub_damage_found_total") != 1 || n[`highwater_partitions_offline{found="read"}`] != 1 || n["highwater_ready"] != 1 {
		t.Errorf("the numbers say %v", n)
	}
}

// The metadata log rots under a running broker, which writes it anew from what it knows, and says so: the next start misses nothing.
func TestScrub_HealsTheMetadataLog(t *testing.T) {
	keys := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(keys, []byte("log.scrub.period.ms=300\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := newRig(t, "--config", keys)
	r.Start(t)
	if done := process.Run(t, patience, highwater, "topic", "create", "wide", "--partitions", "200", "-b", r.Address); done.Code != 0 {
		t.Fatalf("%+v", done)
	}
	segment := ""
	for begun := time.Now(); segment == ""; time.Sleep(100 * time.Millisecond) { // the first checkpoint writes it, after ten seconds
		found, err := filepath.Glob(filepath.Join(r.Data, "home", "topics", "*", "*.log"))
		if err != nil || time.Since(begun) > 6*patience {
			t.Fatalf("the metadata log is in no segment: %v", err)
		}
		if len(found) > 0 {
			if info, err := os.Stat(found[0]); err == nil && info.Size() > 8192 {
				segment = found[0]
			}
		}
	}
	log, err := os.OpenFile(segment, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := log.WriteAt(make([]byte, 4096), 4096); err != nil {
		t.Fatal(err)
	}
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
	if r.Hear(6*patience, `msg="damage found in the metadata log, and mended`) == "" {
		t.Fatal("the log does not say it")
	}
	n := r.until(t, "it is counted", func(n numbers) bool { return n.sum("highwater_scrub_damage_found_total") > 0 })
	if n[`highwater_partitions_offline{found="read"}`] != 0 || n["highwater_ready"] != 1 {
		t.Errorf("the numbers say %v", n)
	}
	r.Stop(t)
	r.Start(t)
	if done := process.Run(t, patience, highwater, "topic", "describe", "wide", "-b", r.Address); done.Code != 0 {
		t.Errorf("behind a restart: %+v", done)
	}
}
