package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server"
	"github.com/highwater-log/highwater/server/admin"
)

// feed is like run, for `produce` with the given input.
func (f groupFixture) feed(wantCode int, want, input, line string, args ...string) {
	f.Helper()
	var out bytes.Buffer
	root := newRoot()
	root.SetArgs(slices.Concat([]string{"produce", "-b", f.address}, strings.Fields(line), args))
	root.SetIn(strings.NewReader(input))
	root.SetOut(&out)
	root.SetErr(&out)
	code := cli.ReportError(&out, root.ExecuteContext(f.Context()))
	if code != wantCode || !strings.Contains(out.String(), want) {
		f.Fatalf("produce %s: exit %d, want %d and %q:\n%s", line, code, wantCode, want, &out)
	}
}

// expect checks the whole output of `consume`.
func (f groupFixture) expect(want, line string, args ...string) {
	f.Helper()
	if got := f.run(cli.ExitOK, "", "consume "+line, args...); got != want {
		f.Errorf("consume %s: got %.200q, want %.200q", line, got, want)
	}
}

func drawRecord(t *rapid.T) *kgo.Record {
	data := rapid.OneOf(rapid.Just([]byte(nil)), rapid.Just([]byte{}), rapid.SliceOf(rapid.Byte()),
		rapid.Map(rapid.String(), func(s string) []byte { return append([]byte{}, s...) }))
	r := &kgo.Record{
		Key: data.Draw(t, "key"), Value: data.Draw(t, "value"), Partition: rapid.Int32Range(0, 2).Draw(t, "partition"),
		Timestamp: time.UnixMilli(rapid.Int64Range(-1, 1_700_000_000_000).Draw(t, "timestamp")),
	}
	for range rapid.IntRange(0, 3).Draw(t, "headers") {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(data.Draw(t, "name")), Value: data.Draw(t, "data")})
	}
	return r
}

func TestRecords_SurviveJSON(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, sharedServer(t).Address}
	f.run(cli.ExitOK, "", "topic create json-a -p 3 --config retention.ms=-1")
	f.run(cli.ExitOK, "", "topic create json-b -p 3 --config retention.ms=-1")
	cl := f.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("json-a"),
		kgo.ConsumeTopics("json-b"), kgo.FetchMaxWait(50*time.Millisecond))
	content := func(records []*kgo.Record) (all [3][]any) {
		for _, r := range records {
			all[r.Partition] = append(all[r.Partition], r.Key, r.Value, r.Timestamp.UnixMilli())
			for _, h := range r.Headers {
				all[r.Partition] = append(all[r.Partition], h)
			}
		}
		return all
	}
	rapid.Check(t, func(rt *rapid.T) {
		records := rapid.SliceOfN(rapid.Custom(drawRecord), 1, 30).Draw(rt, "records")
		want := content(records)
		if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			rt.Fatal(err)
		}
		saved := f.run(cli.ExitOK, "", "consume json-a --output json")
		f.run(cli.ExitOK, "", "topic delete-records json-a --before end")
		f.feed(cli.ExitOK, fmt.Sprint(len(records), " record(s) ack"), saved, "json-b --input json --keep-partitions")
		var copies []*kgo.Record
		for len(copies) < len(records) {
			fetches := cl.PollFetches(t.Context())
			if err := fetches.Err(); err != nil {
				rt.Fatal(err)
			}
			copies = append(copies, fetches.Records()...)
		}
		if got := content(copies); !reflect.DeepEqual(got, want) {
			rt.Fatalf("got %#v, want %#v", got, want)
		}
	})
}

func TestProduce_Input(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, sharedServer(t).Address}
	f.feed(cli.ExitOK, `topic "input" did not exist`, "\ufeffa\t1\r\nb\t\n",
		`input --key-delim \t --tombstone -H h=x=y`)
	f.feed(cli.ExitOK, "", "\xff\xfec\x00\r\x00\n\x00", "input --tombstone")
	f.feed(cli.ExitOK, "", "d:\n\n \n", "input --key-delim :")
	var got []string
	for line := range strings.Lines(f.run(cli.ExitOK, "", "consume input --output json")) {
		got = append(got, line[strings.Index(line, `"key"`):len(line)-2])
	}
	const header = `,"headers":[{"key":"h","value":"x=y"}]`
	want := []string{`"key":"a","value":"1"` + header, `"key":"b"` + header, `"key":"c"`, `"key":"d","value":""`}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for line, want := range map[string]string{
		`{"key":"a","valeu":"b"}`:             `line 2: the field "valeu" is unknown`,
		`{"value":{"a":1}}`:                   `the field "value" must be a string`,
		`{"value":"a","value":"b"}`:           "is repeated",
		`{"value":"a","value_base64":"YQ=="}`: "both as text and as base64",
		`{"value_base64":"?"}`:                `the field "value_base64" is invalid`,
		`{"headers":[{"value":"a"}]}`:         "a header has no key",
		`{"timestamp_ms":1799400002000000}`:   `"timestamp_ms" must be an integer`,
		`{"value":"a"} {"value":"b"}`:         "invalid JSON",
		`null`:                                "not a JSON object",
	} {
		f.feed(cli.ExitError, want, "\n"+line, "input --input json")
	}
	f.feed(cli.ExitError, "has no partition 7", `{"partition":7}`, "input --input json --keep-partitions")

	// Keys go where other producers put them, and records without keys stay together.
	f.run(cli.ExitOK, "", "topic create spread -p 3")
	f.feed(cli.ExitOK, "3 record(s) went to another partition", `{"partition":0,"key":"anna","value":"a"}
		{"partition":5,"value":"b"}
		{"partition":5,"value":"c"}`, "spread --input json")
	f.expect("a", "spread -p 1 -f %v")
	f.expect("bc", "spread -p 2 -f %v")
}

func TestProduce_WritesWhatTheTopicAllows(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, sharedServer(t).Address}
	f.run(cli.ExitOK, "", "topic create large-batches -p 1 --config max.message.bytes=3000000")
	input := "a\n" + strings.Repeat("x", 2_000_000) + "\nb\n"
	f.feed(cli.ExitOK, "3 record(s)", input, "large-batches")
	f.expect(input, "large-batches")
	f.feed(cli.ExitError, "max.message.bytes is 3000000", strings.Repeat("x", 3_000_000), "large-batches")
	f.feed(cli.ExitOK, "1 record(s)", strings.Repeat("x", 3_000_000), "large-batches -z lz4")

	f.run(cli.ExitOK, "", "topic create small-batches -p 1 --config max.message.bytes=2000")
	f.feed(cli.ExitOK, "200 record(s)", strings.Repeat(strings.Repeat("y", 99)+"\n", 200), "small-batches")
}

func TestProduce_EncodesWithASchema(t *testing.T) {
	t.Parallel()
	properties := server.TestProperties(t.TempDir())
	properties["http.listener"] = "127.0.0.1:0"
	b, err := server.Start(t.Context(), server.Config{Properties: properties, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Stop(context.Background()) })
	f, registry := groupFixture{t, b.Addresses()[0]}, "--registry="+b.Info().HTTPURL
	f.run(cli.ExitOK, "", "topic create t -p 1 --config confluent.value.schema.validation=true")
	f.feed(cli.ExitError, "neither t-value nor t-key", "{}", "t --encode", registry)
	file := filepath.Join(t.TempDir(), "order.avsc")
	const order = "\ufeff" + `{"type":"record","name":"Order","fields":[{"name":"sku","type":"string"}]}`
	if err := os.WriteFile(file, []byte(order), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := runCommand("schema", "register", "t-value", file, registry); code != cli.ExitOK {
		t.Fatal(stderr)
	}
	f.feed(cli.ExitOK, "2 record(s)", `a:{"sku":"tea"}`+"\nb:\n", "t --encode --key-delim : --tombstone", registry)
	f.feed(cli.ExitError, `line 1: the value does not match the schema t-value:1: field sku is missing`, "{}",
		"t --value-schema t-value:1", registry)
	f.expect("a\x00\x00\x00\x00\x01\x06teab", "t -f %k%v")
	f.expect(`a{"sku":"tea"}b`, "t -f %k%v --decode", registry)
}

func TestPositions(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, sharedServer(t).Address}
	f.run(cli.ExitOK, "", "topic create window -p 1 --config retention.ms=-1")
	var input string
	for i := range 5 {
		input += fmt.Sprintf(`{"timestamp_ms":170000000%d000,"value":"%[1]d"}`+"\n", i)
	}
	f.feed(cli.ExitOK, "", input, "window --input json")
	for flags, want := range map[string]string{
		"--from @1700000001000 --until @1700000003000": "12", "--until 2023-11-14T22:13:21.5Z": "01",
		"--from 1 --until -1": "123", "--until start": "", "--until 1h": "01234", "--until 2 -g window-a": "01",
	} {
		f.expect(want, "window -f %v "+flags)
	}
	f.expect("234", "window -f %v -g window-a")
	f.run(cli.ExitUsage, "later than --until", "consume window --from 1h --until 2h")
	f.run(cli.ExitOK, "--from 9 is outside the log of partition 0", "consume window --from 9")
	for _, command := range []string{"consume window --from", "consume window --until", "group reset window-a --to"} {
		f.run(cli.ExitUsage, "Write a time as @1700000001000", command, "1700000001000")
		f.run(cli.ExitUsage, "looks like a time", command, "1700000001")
		f.run(cli.ExitUsage, "Write a time as 2023-11-14", command, "20231114")
		f.run(cli.ExitUsage, "13 digits", command, "@1700000001")
	}
	f.run(cli.ExitOK, "window 0 5 1", "group reset window-a --to @1700000001000")
	f.run(cli.ExitOK, "offset 9 is outside the log of window-0", "group reset window-a --to 9")
}

func TestConsume_LeavesItsGroupWhenTheOutputCloses(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, sharedServer(t).Address}
	f.feed(cli.ExitOK, "", "a\n", "peek")
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	defer w.Close()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "consume", "peek", "-g", "peek", "-b", f.address)
	cmd.Stdout = w
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != cli.ExitError {
		t.Fatal(err)
	}
	f.run(cli.ExitOK, "", "group reset peek --topic peek --to start")
}

func TestReassignPlan_LogDirs(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, sharedServer(t).Address}
	f.feed(cli.ExitOK, "", "a\n", "planned")
	dirs, err := admin.DescribeLogDirs(t.Context(), f.client())
	if err != nil {
		t.Fatal(err)
	}
	for dir, code := range map[string]int{"any": cli.ExitOK, dirs[0].Path: cli.ExitOK, "/other": cli.ExitUsage} {
		text, _ := json.Marshal(map[string]any{"version": 1, "partitions": []any{
			map[string]any{"topic": "planned", "partition": 0, "replicas": []int{1}, "log_dirs": []string{dir}},
		}})
		file := filepath.Join(t.TempDir(), "plan.json")
		if err := os.WriteFile(file, append([]byte("\ufeff"), text...), 0o600); err != nil {
			t.Fatal(err)
		}
		f.run(code, "", "cluster reassign --dry-run --plan", file)
	}
}

func TestFiles_HaveALimit(t *testing.T) {
	file := filepath.Join(t.TempDir(), "huge")
	if err := os.WriteFile(file, nil, 0o600); err != nil || os.Truncate(file, 1<<30) != nil {
		t.Fatal("cannot create a sparse file", err)
	}
	for _, command := range []string{
		"config check", "sim sweep --cluster", "sim replay", "check", "cluster reassign --plan",
		"cluster rebalance --plan", "topic list --command-config", "schema register --type avro s",
	} {
		code, stdout, stderr := runCommand(append(strings.Fields(command), file)...)
		if code == cli.ExitOK || !strings.Contains(stdout+stderr, "larger than the limit of") {
			t.Errorf("%s: exit %d, %.200q", command, code, stdout+stderr)
		}
	}
}

func TestFiles_EmptyIsNoSuccess(t *testing.T) {
	for command, want := range map[string]int{
		"check": cli.ExitCheckerUnknown, "schema register --type avro s": cli.ExitUsage,
	} {
		if code, _, stderr := runCommand(append(strings.Fields(command), os.DevNull)...); code != want {
			t.Errorf("%s: exit %d, %q", command, code, stderr)
		}
	}
}
