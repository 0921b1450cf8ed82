package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/logtool"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/node"
)

// batchAt returns a batch of n small records starting at offset base.
func batchAt(base int64, epoch int32, n int) []byte {
	w := record.NewBuilder()
	for i := range n {
		w.Add(1000+int64(i), []byte("key"), fmt.Appendf(nil, "value %d", i))
	}
	b := w.Build()
	b.Stamp(base, epoch)
	return b
}

// writePartitionDir creates a partition directory with the given segment contents.
func writePartitionDir(t *testing.T, segments ...[]byte) string {
	t.Helper()
	dir := t.TempDir()
	for i, content := range segments {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%020d.log", i*100)), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestLogVerify_Segments(t *testing.T) {
	first, second := batchAt(0, 0, 3), batchAt(3, 1, 2)
	whole := slices.Concat(first, second)
	flipped := slices.Clone(whole)
	flipped[len(first)+70] ^= 1
	for _, c := range []struct {
		name     string
		segments [][]byte
		code     int
		want     string
	}{
		{"intact", [][]byte{whole, batchAt(5, 1, 1)}, cli.ExitOK,
			"2 segment(s), 3 batches (0 only in the journal), 6 records"},
		{"last segment truncated", [][]byte{whole[:len(whole)-1]}, cli.ExitOK, "note"},
		{"padded at the end", [][]byte{append(slices.Clone(whole), make([]byte, 5000)...)}, cli.ExitOK, "note"},
		{"preallocated", [][]byte{append(slices.Clone(whole[:len(whole)-9]), make([]byte, 5000)...)}, cli.ExitOK,
			"preallocated"},
		{"reused", [][]byte{whole, slices.Concat(batchAt(5, 1, 1), first[20:], second)}, cli.ExitOK, "deleted segment"},
		{"reused and unwritten", [][]byte{whole, whole}, cli.ExitOK, "deleted segment"},
		{"reused and damaged", [][]byte{whole, slices.Concat(flipped[len(first):], batchAt(100, 1, 1), second)},
			cli.ExitFinding, "DAMAGED"},
		{"earlier segment truncated", [][]byte{whole[:len(whole)-1], batchAt(5, 1, 1)}, cli.ExitFinding,
			"ends inside a batch"},
		{"zeroed", [][]byte{slices.Concat(first, make([]byte, 100), second)}, cli.ExitFinding, "length"},
		{"flipped", [][]byte{flipped}, cli.ExitFinding, fmt.Sprintf("at byte %d: record batch: checksum", len(first))},
		{"gap", [][]byte{slices.Concat(first, batchAt(4, 1, 1))}, cli.ExitFinding, "found offset 4, expected 3"},
		{"gap between files", [][]byte{first, batchAt(9, 1, 1)}, cli.ExitFinding, "found offset 9, expected 3"},
		{"twice", [][]byte{slices.Concat(first, first)}, cli.ExitFinding, "found offset 0, expected 3"},
		{"old epoch", [][]byte{slices.Concat(batchAt(0, 7, 3), second)}, cli.ExitFinding,
			"leader epoch 1 is lower than the previous epoch 7"},
	} {
		t.Run(c.name, func(t *testing.T) {
			code, stdout, stderr := runCommand("log", "verify", writePartitionDir(t, c.segments...))
			if code != c.code || !strings.Contains(stdout, c.want) {
				t.Errorf("exit %d, want %d\n%s%s", code, c.code, stdout, stderr)
			}
		})
	}
	if code, _, _ := runCommand("log", "verify", t.TempDir()); code != cli.ExitError {
		t.Errorf("unrelated directory: exit %d", code)
	}
}

// runBroker runs a real broker on data, appends n records to one topic, runs the commands, and stops it cleanly.
func runBroker(t *testing.T, data string, n int, commands ...[]string) {
	t.Helper()
	runBrokerWith(t, data, n, 0, func(address string) {
		for _, command := range commands {
			if code, _, stderr := runCommand(append(command, "-b", address)...); code != cli.ExitOK {
				t.Errorf("%v: exit %d, %s", command, code, stderr)
			}
		}
	})
}

// runBrokerWith is runBroker with a config.Config.CheckpointAge, and with a function in place of the commands.
func runBrokerWith(t *testing.T, data string, n int, checkpointAge time.Duration, use func(address string)) {
	t.Helper()
	c, err := config.Load("", nil, []config.Setting{
		{Key: config.LogDirs, Value: data}, {Key: config.Listeners, Value: "127.0.0.1:0"}, {
			Key: config.JournalSize, Value: "64MiB",
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	c.CheckpointAge, c.JournalBacklog = checkpointAge, 0
	s, err := node.Start(c, node.Options{
		Log: slog.New(slog.DiscardHandler), Fatal: func(p any, _ func(io.Writer)) { panic(p) },
	})
	if err != nil {
		t.Fatal(err)
	}
	<-s.Ready()
	var lines strings.Builder
	for i := range n {
		fmt.Fprintf(&lines, "line %d\n", i)
	}
	root := newRoot()
	root.SetArgs([]string{"produce", "t", "-b", s.Addresses()[0]})
	root.SetIn(strings.NewReader(lines.String()))
	root.SetErr(io.Discard)
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Error(err)
	}
	use(s.Addresses()[0])
	if code, _, stderr := runCommand("log", "verify", data); code != cli.ExitError ||
		!strings.Contains(stderr, "in use by pid") {
		t.Errorf("verify while the broker is running: exit %d, %s", code, stderr)
	}
	s.Stop()
	if err := s.Wait(); err != nil {
		t.Error(err)
	}
}

func TestLogVerify_WholeDirectory(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	runBroker(t, data, 1000)
	code, stdout, stderr := runCommand("log", "verify", data)
	if code != cli.ExitOK || !strings.Contains(stdout, "0 finding(s)") ||
		!strings.Contains(stdout, "(0 only in the journal)") {
		t.Fatalf("after a clean stop: exit %d\n%s%s", code, stdout, stderr)
	}
	segments, err := filepath.Glob(filepath.Join(data, "shard-*", "topics", "*", "*.log"))
	if err != nil || len(segments) != 1 {
		t.Fatalf("segments %v: %v", segments, err)
	}
	valid, err := os.ReadFile(segments[0])
	if err != nil {
		t.Fatal(err)
	}
	flipped := slices.Clone(valid)
	flipped[len(flipped)-1] ^= 1
	for name, content := range map[string][]byte{"flipped": flipped, "truncated": valid[:len(valid)-1], "emptied": {},
		"removed": nil} {
		err := os.WriteFile(segments[0], content, 0o600)
		if content == nil {
			err = os.Remove(segments[0])
		}
		if err != nil {
			t.Fatal(err)
		}
		if code, stdout, _ := runCommand("log", "verify", data); code != cli.ExitFinding ||
			!strings.Contains(stdout, "DAMAGED") {
			t.Errorf("%s: exit %d\n%s", name, code, stdout)
		}
	}
	if err := os.WriteFile(segments[0], valid, 0o600); err != nil {
		t.Fatal(err)
	}
	store := filepath.Join(segments[0], "..", "..", "..")
	if err := os.RemoveAll(filepath.Join(store, "journal")); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(store, "hard-state")); err != nil {
		t.Fatal(err)
	}
	if code, stdout, _ := runCommand("log", "verify", data); code != cli.ExitFinding {
		t.Errorf("without hard state and journal: exit %d\n%s", code, stdout)
	}
}

// A broker refuses to start if its stores are individually valid but do not belong together. `log verify` reports the
// same reason.
func TestLogVerify_MismatchedStores(t *testing.T) {
	testsize.Require(t, testsize.CI, "starts several brokers")
	t.Parallel()
	data, older, newer := t.TempDir(), t.TempDir(), t.TempDir()
	put := func(from, to, store string) {
		t.Helper()
		if err := errors.Join(os.RemoveAll(filepath.Join(to, store)),
			os.CopyFS(filepath.Join(to, store), os.DirFS(filepath.Join(from, store)))); err != nil {
			t.Fatal(err)
		}
	}
	runBroker(t, data, 10)
	put(data, older, ".")
	runBroker(t, data, 10)
	put(data, newer, ".")
	if code, stdout, _ := runCommand("log", "verify", data); code != cli.ExitOK {
		t.Fatalf("exit %d\n%s", code, stdout)
	}
	for _, c := range []struct{ store, want string }{
		{"shard-0", "shard-0 is stale: found incarnation 2, expected at least 3"},
		{"home", "the metadata directory home is stale: in shard-"},
		{"", "directory shard-0 is missing or empty, but home has been used"},
	} {
		if c.store != "" {
			put(older, data, c.store)
		} else if err := os.RemoveAll(filepath.Join(data, "shard-0")); err != nil {
			t.Fatal(err)
		}
		if code, stdout, _ := runCommand("log", "verify", data); code != cli.ExitFinding ||
			!strings.Contains(stdout, "DAMAGED  "+data+": "+c.want) {
			t.Errorf("exit %d, want %q\n%s", code, c.want, stdout)
		}
		code, stdout, _ := runCommand("log", "verify", data, "--output", "json")
		var report logtool.VerifyReport
		if err := json.Unmarshal([]byte(stdout), &report); err != nil {
			t.Fatal(err)
		}
		if code != cli.ExitFinding || len(report.Findings) != 1 || report.Findings[0].File != data ||
			!strings.HasPrefix(report.Findings[0].Message, c.want) {
			t.Errorf("exit %d, want %q\n%s", code, c.want, stdout)
		}
		if c.store != "" {
			put(newer, data, c.store)
		}
	}
}

// An active segment's index covers part of the segment. A torn index yields a note; an intact index that contradicts
// the batches yields a finding.
func TestLogVerify_Index(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	runBroker(t, data, 60000)
	found, err := filepath.Glob(filepath.Join(data, "shard-*", "topics", "*", "*.index"))
	if err != nil || len(found) != 1 {
		t.Fatalf("index files %v: %v", found, err)
	}
	if code, stdout, _ := runCommand("log", "verify", data); code != cli.ExitOK || strings.Contains(stdout, "note") {
		t.Fatalf("exit %d\n%s", code, stdout)
	}
	valid, err := os.ReadFile(found[0])
	if err != nil {
		t.Fatal(err)
	}
	torn := slices.Clone(valid)
	clear(torn[30:60])
	wrong := slices.Clone(valid)
	// position of the first entry
	binary.LittleEndian.PutUint64(wrong[20+56+8:], binary.LittleEndian.Uint64(wrong[20+56+8:])+1)
	n := 24 + binary.LittleEndian.Uint64(wrong[8:])
	clear(wrong[16:20])
	binary.LittleEndian.PutUint32(wrong[16:], record.Checksum(wrong[:n]))
	for _, c := range []struct {
		name    string
		content []byte
		code    int
		want    string
	}{{"torn", torn, cli.ExitOK, "torn or corrupt"},
		{"wrong position", wrong, cli.ExitFinding, "its index has offset"}} {
		if err := os.WriteFile(found[0], c.content, 0o600); err != nil {
			t.Fatal(err)
		}
		if code, stdout, _ := runCommand("log", "verify", data); code != c.code || !strings.Contains(stdout, c.want) {
			t.Errorf("%s: exit %d\n%s", c.name, code, stdout)
		}
	}
}

func TestLogDump_MarksDeletedBatches(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	runBroker(t, data, 100)
	runBroker(t, data, 10, []string{"topic", "delete-records", "t", "--before", "105"})
	code, stdout, _ := runCommand("log", "dump", data, "--output", "json")
	if code != cli.ExitOK {
		t.Fatalf("exit %d\n%s", code, stdout)
	}
	for line := range strings.Lines(stdout) {
		var b struct {
			File       string
			LastOffset int64 `json:"last_offset"`
			Deleted    bool
		}
		if err := json.Unmarshal([]byte(line), &b); err != nil {
			t.Fatal(err)
		}
		if b.Deleted != (b.LastOffset < 105) && strings.Contains(b.File, "shard-0") {
			t.Errorf("%s", line)
		}
	}
	if !strings.Contains(stdout, `"deleted":true`) {
		t.Errorf("no batch is marked deleted:\n%s", stdout)
	}
	if code, stdout, _ := runCommand("log", "verify", data); code != cli.ExitOK {
		t.Errorf("verify: exit %d\n%s", code, stdout)
	}
}

// fillJournal produces until isDone returns true, but at most 500 MB. It sends one request at a time, with one batch
// per partition. That keeps the journal's frames dense, and no partition has enough in one for a direct write.
func fillJournal(ctx context.Context, address string, isDone func() bool) error {
	const topic, partitions, batchBytes, maxBytes = "wide", 20, 16 << 10, 500e6
	code, _, stderr := runCommand("topic", "create", topic, "--partitions", strconv.Itoa(partitions), "-b", address)
	if code != cli.ExitOK {
		return fmt.Errorf("topic create: exit %d, %s", code, stderr)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.MaxVersions(kversion.V3_0_0())) // topics by name
	if err != nil {
		return err
	}
	defer cl.Close()
	batch := record.NewBuilder()
	batch.Add(time.Now().UnixMilli(), nil, make([]byte, batchBytes))
	records := batch.Build()
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{{Topic: topic}}}
	for p := range int32(partitions) {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: p, Records: records})
	}
	for sent := 0; sent < maxBytes && !isDone(); sent += partitions * batchBytes {
		resp, err := req.RequestWith(ctx, cl.SeedBrokers()[0])
		if err != nil {
			return err
		}
		for _, p := range resp.Topics[0].Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("produce to partition %d: %w", p.Partition, err)
			}
		}
	}
	return nil
}

// A sparse segment is intact, also if only it or its partition is named.
func TestLog_ReadsRetainedChunksOfOnePartition(t *testing.T) {
	testsize.Require(t, testsize.CI, "writes about 100 MB")
	t.Parallel()
	data := t.TempDir()
	retains := func() bool {
		sets, _ := filepath.Glob(filepath.Join(data, "shard-*", "journal", "*.index")) // a valid pattern
		return len(sets) > 0
	}
	// Checkpoints begin only by occupancy, so the result does not depend on the speed of the machine.
	runBrokerWith(t, data, 1, 24*time.Hour, func(address string) {
		if err := fillJournal(t.Context(), address, retains); err != nil {
			t.Error(err)
		}
	})
	if !retains() {
		t.Fatal("the broker retained no chunks")
	}
	segments, _ := filepath.Glob(filepath.Join(data, "shard-*", "topics", "*", "*.log")) // a valid pattern
	for _, file := range segments {
		for _, args := range [][]string{{"log", "verify", filepath.Dir(file)}, {"log", "dump", file}} {
			if code, _, stderr := runCommand(args...); code != cli.ExitOK {
				t.Fatalf("%v: exit %d, %s", args, code, stderr)
			}
		}
	}
}

func TestLogDump(t *testing.T) {
	dir := writePartitionDir(t, slices.Concat(batchAt(0, 0, 3), batchAt(3, 1, 2)))
	code, stdout, _ := runCommand("log", "dump", dir)
	if code != cli.ExitOK || !strings.Contains(stdout, "offsets 0..2  records 3  epoch 0") ||
		!strings.Contains(stdout, "offsets 3..4") {
		t.Errorf("exit %d\n%s", code, stdout)
	}
	code, stdout, _ = runCommand("log", "dump", dir, "--output", "json")
	if code != cli.ExitOK || strings.Count(stdout, "\n") != 2 || !strings.Contains(stdout, `"last_offset":4`) {
		t.Errorf("exit %d\n%s", code, stdout)
	}
}
