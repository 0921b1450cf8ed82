package scrape

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The scrubber finds corruption that no client reads. The broker reports it like a failed read and stays ready.
func TestScrub_FindsUnreadCorruption(t *testing.T) {
	keys := process.ConfigFile(t, "log.scrub.period.ms=300\n")
	r := newHarness(t, "--config", keys)
	r.Start(t)
	fill(t, r.Address, 1)
	r.Stop(t)
	corruptSegment(t, r.Data)
	r.Start(t)
	if r.AwaitOutput(6*timeout, `msg="damage found: the partition is offline for appends" topic=fill`) == "" {
		t.Fatal("damage was not logged")
	}
	n := r.scrapeUntil(t, "the damage is counted", func(n samples) bool {
		return n.sum("highwater_scrub_damage_found_total") > 0
	})
	if n.sum("highwater_scrub_damage_found_total") != 1 || n[`highwater_partitions_offline{found="read"}`] != 1 ||
		n["highwater_ready"] != 1 {
		t.Errorf("unexpected metrics: %v", n)
	}
}

// A running broker repairs a corrupt metadata log from its in-memory state and logs the repair. No metadata is
// missing after a restart.
func TestScrub_RepairsMetadataLog(t *testing.T) {
	keys := process.ConfigFile(t, "log.scrub.period.ms=300\n")
	r := newHarness(t, "--config", keys)
	r.Start(t)
	if done := process.Run(t, timeout, highwater, "topic", "create", "wide", "--partitions", "200", "-b",
		r.Address); done.Code != 0 {
		t.Fatalf("%+v", done)
	}
	segment := ""
	// written by the first checkpoint, after 10 s
	target.Until(t, 6*timeout, "a segment of the metadata log", func() bool {
		found, err := filepath.Glob(filepath.Join(r.Data, "home", "topics", "*", "*.log"))
		target.Must(t, err)
		if len(found) == 0 {
			return false
		}
		segment = found[0]
		info, err := os.Stat(segment)
		return err == nil && info.Size() > 8192
	})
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
	if r.AwaitOutput(6*timeout, `msg="damage found in the metadata log and repaired`) == "" {
		t.Fatal("repair was not logged")
	}
	n := r.scrapeUntil(t, "the damage is counted", func(n samples) bool {
		return n.sum("highwater_scrub_damage_found_total") > 0
	})
	if n[`highwater_partitions_offline{found="read"}`] != 0 || n["highwater_ready"] != 1 {
		t.Errorf("unexpected metrics: %v", n)
	}
	r.Stop(t)
	r.Start(t)
	if done := process.Run(t, timeout, highwater, "topic", "describe", "wide", "-b", r.Address); done.Code != 0 {
		t.Errorf("topic describe after a restart: %+v", done)
	}
}
