package interop

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/kafka"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(
		scenario{name: "kcat codecs and DumpLogSegments", run: roundTrip},
		scenario{name: "tool DumpLogSegments compacted", run: dumpCompacted},
		scenario{name: "confluent-kafka codecs", run: func(e *env) {
			e.run(python(e, "testdata/python/roundtrip.py", e.cluster.Bootstrap()))
		}},
	)
}

// roundTrip sends text through kcat with every codec. It then stops a broker and has Kafka parse the segments.
func roundTrip(shared *env) {
	e := newEnv(shared.T, target.Highwater(shared, highwater, len(shared.cluster.Nodes)), shared.topic)
	n := 1_000_000
	if !testsize.AtLeast(testsize.Nightly) {
		n = 50_000
	}
	lines := goSourceLines(e, n)
	input := e.write(lines...)
	consume := func(topic string, args ...string) string {
		return e.run(kcat(e, append(args, "-C", "-t", topic, "-p", "0", "-o", "beginning", "-e", "-q")...))
	}
	codecs := []string{"none", "gzip", "snappy", "lz4", "zstd"}
	for _, codec := range codecs {
		e.run(kcat(e, "-P", "-t", codec, "-p", "0", "-z", codec, "-X", "enable.idempotence=true", "-l", input))
		if consume(codec) != e.read(input) {
			e.Errorf("%s: the consumed text differs from the produced text", codec)
		}
	}
	keyed := lines[:n/10]
	for i, line := range keyed {
		keyed[i] = fmt.Sprintf("k%d|%s", i, line)
	}
	e.run(kcat(e, "-P", "-t", "keyed", "-p", "0", "-K", "|", "-z", "lz4", "-H", "a=b", "-H", "c=d"), keyed...)
	if consume("keyed", "-f", `%k|%s %h\n`) != strings.Join(keyed, " a=b,c=d\n")+" a=b,c=d\n" {
		e.Error("the consumed keys, values or headers differ from those produced")
	}

	broker := e.cluster.Nodes[0].Process.(*process.Broker)
	broker.Stop(e)
	e.run(process.Command(e.Context(), highwater, "log", "verify", broker.Data))
	segments, err := filepath.Glob(filepath.Join(broker.Data, "shard-*", "topics", "*", "*.log"))
	target.Must(e, err)
	dump := process.RunCommand(e, 3*timeout, kafka.Java(e, "org.apache.kafka.tools.DumpLogSegments", "--deep-iteration",
		"--files", strings.Join(segments, ",")))
	out := dump.Stdout + dump.Stderr
	if got, want := strings.Count(out, "\n| offset: "), len(codecs)*n+len(keyed); dump.Code != 0 || got != want {
		e.Errorf("DumpLogSegments exited with %d after %d records, want %d:\n%s", dump.Code, got, want, tail(out))
	}
	for _, problem := range []string{"isvalid: false", "invalid bytes", "Found invalid", "Non-consecutive",
		"Exception"} {
		if _, after, found := strings.Cut(out, problem); found {
			e.Errorf("DumpLogSegments: %s%.500s", problem, after)
		}
	}
	for _, codec := range codecs { // librdkafka silently sends plain batches if it doubts the broker's support
		if !strings.Contains(out, "compresscodec: "+codec) {
			e.Errorf("no stored batch has the codec %s", codec)
		}
	}
}

// dumpCompacted follows docs/internals/formats/segment.md: DumpLogSegments of Kafka 4.4.0 takes the base offset from a
// file's name, so it reads a compacted segment only as a copy without the revision.
func dumpCompacted(shared *env) {
	e := newEnv(shared.T, target.Highwater(shared, highwater, 1, "log.cleaner.backoff.ms=500"), shared.topic)
	log := newTransactionLog(e, 1)
	log.write("first")
	log.compact(false)
	broker := e.cluster.Brokers[0]
	broker.Stop(e)
	segments, err := filepath.Glob(filepath.Join(broker.Data, "shard-*", "topics", "*", "*-*.log"))
	target.Must(e, err)
	var copies []string
	for _, segment := range segments {
		base, _, _ := strings.Cut(filepath.Base(segment), "-")
		path := filepath.Join(e.TempDir(), base+".log")
		target.Must(e, os.WriteFile(path, []byte(e.read(segment)), 0o600))
		copies = append(copies, path)
	}
	out := e.run(kafka.Java(e, "org.apache.kafka.tools.DumpLogSegments", "--print-data-log", "--files",
		strings.Join(copies, ",")))
	e.match(out, 0, `isvalid: false|invalid bytes`)
	e.match(out, len(log.visible[0]), `key: first-`)
}

// goSourceLines returns n lines of realistic text. None is empty, because kcat does not send those.
func goSourceLines(e *env, n int) (lines []string) {
	root := strings.TrimSpace(e.run(exec.Command("go", "env", "GOROOT"))) + "/src/"
	target.Must(e, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if len(lines) >= n {
			return fs.SkipAll
		}
		if err == nil && !d.IsDir() && strings.HasSuffix(path, ".go") {
			lines = append(lines, strings.FieldsFunc(e.read(path), func(r rune) bool { return r == '\n' })...)
		}
		return err
	}))
	if len(lines) < n {
		e.Fatalf("%s has %d lines, want %d", root, len(lines), n)
	}
	return lines[:n]
}
