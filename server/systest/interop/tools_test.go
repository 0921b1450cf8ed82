package interop

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/kafka"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(
		scenario{name: "tool consumer-groups", run: func(e *env) { consumerGroupsTool(e) }},
		scenario{name: "tool consumer-groups KIP-848", long: true, run: func(e *env) {
			consumerGroupsTool(e, kgo.ServerSideBalancer())
		}},
		scenario{name: "tool EndToEndLatency", run: endToEndLatency},
		scenario{name: "Connect distributed", run: connect},
	)
}

// consumerGroupsTool checks the output of each command, because the tool exits with 0 after most errors.
func consumerGroupsTool(e *env, opts ...kgo.Opt) {
	command := func(args ...string) string {
		args = append(args, "--timeout", fmt.Sprint(timeout.Milliseconds()))
		return e.run(tool(e, "consumer.group.ConsumerGroupCommand", args...))
	}
	run := func(args ...string) string { return command(append(args, "--group", e.topic)...) }
	e.createTopic()
	e.produce(records(60, "value"))
	e.await(func() error { return e.admin.CommitAllOffsets(e.Context(), e.topic, e.endOffsets().Offsets()) })
	member := e.cluster.Client(e, append(opts, kgo.ConsumerGroup(e.topic), kgo.ConsumeTopics(e.topic))...)
	e.awaitMembers(1)
	e.match(run("--describe"), partitions, e.topic+` +\d +\d+ +\d+ +0 +\S+ +/127.0.0.1 +kgo`)
	if testsize.AtLeast(testsize.Nightly) {
		e.match(run("--describe", "--members", "--verbose"), 1, e.topic+`:0,1,2,3,4,5.*$`)
		e.match(run("--describe", "--state"), 1, `(cooperative-sticky|uniform) +Stable +1`)
		e.match(command("--list", "--state", "--type"), 1, "^"+e.topic+` +(Classic|Consumer) +Stable`)
	}
	member.LeaveGroup()
	e.awaitMembers(0)
	run("--reset-offsets", "--to-offset", "2", "--all-topics", "--execute")
	committed, err := e.admin.FetchOffsets(e.Context(), e.topic)
	target.Must(e, err)
	for p := range int32(partitions) {
		if at := committed[e.topic][p].At; at != 2 {
			e.Errorf("partition %d is committed at %d after a reset to 2", p, at)
		}
	}
	if testsize.AtLeast(testsize.Nightly) {
		e.match(run("--delete-offsets", "--topic", e.topic+":0,1"), 2, `\d +Successful`)
		e.match(run("--delete"), 1, "was successful")
	}
}

func endToEndLatency(e *env) {
	e.createTopic()
	e.match(e.run(tool(e, "EndToEndLatency", "--topic", e.topic, "--num-records", "100", "--producer-acks", "all",
		"--record-size", "100")), 1, "^Percentiles: 50th")
}

// workerProperties configures a distributed Connect worker whose REST API is at the URL rest.
func workerProperties(e *env, rest string) []string {
	properties := []string{
		"bootstrap.servers=" + e.cluster.Bootstrap(), "group.id=" + e.topic, "listeners=" + rest,
		"key.converter=org.apache.kafka.connect.storage.StringConverter",
		"value.converter=org.apache.kafka.connect.storage.StringConverter",
		"plugin.discovery=service_load", "offset.flush.interval.ms=500",
	}
	for _, store := range []string{"config", "offset", "status"} {
		properties = append(properties, store+".storage.topic="+e.topic+"-"+store,
			store+".storage.replication.factor="+strconv.Itoa(len(e.cluster.Nodes)))
	}
	return properties
}

// connect copies a file through a topic. In the full form, a new worker then resumes from the stored connector
// configs, source offsets and group offsets.
func connect(e *env) {
	e.createTopic()
	want, rest := records(100, "first"), "http://"+process.FreeAddress(e)
	source := e.write(want...)
	startWorker := func() *child {
		return e.start(kafka.Source(e, "testdata/connect/Worker.java", e.write(workerProperties(e, rest)...)))
	}
	worker := startWorker()
	e.awaitHTTP("PUT", rest+"/connectors/source/config",
		fmt.Sprintf(`{"connector.class": "FileSource", "file": %q, "topic": %q}`, source, e.topic), `"source"`)
	e.awaitHTTP("PUT", rest+"/connectors/sink/config",
		fmt.Sprintf(`{"connector.class": "PrintSink", "topics": %q}`, e.topic), `"sink"`)
	e.awaitLines(want, worker.stdout)
	e.awaitHTTP("GET", rest+"/connectors/sink/status", "", "RUNNING")
	e.awaitHTTP("GET", rest+"/connectors/source/offsets", "", `"line":100`)
	if !testsize.AtLeast(testsize.Nightly) {
		return
	}
	e.stop(worker)
	want = append(want, records(100, "second")...)
	target.Must(e, os.Rename(e.write(want...), source))
	e.awaitLines(want, worker.stdout, startWorker().stdout)
}

// awaitHTTP repeats a JSON request until it succeeds with a body that contains want.
func (e *env) awaitHTTP(method, url, body, want string) {
	e.Helper()
	e.await(func() error {
		request, err := http.NewRequest(method, url, strings.NewReader(body))
		target.Must(e, err)
		request.Header.Set("Content-Type", "application/json")
		response, err := (&http.Client{Timeout: timeout}).Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		got, err := io.ReadAll(response.Body)
		if response.StatusCode >= 300 || !strings.Contains(string(got), want) {
			return fmt.Errorf("%s %s returned %s %s, want %s", method, url, response.Status, got, want)
		}
		return err
	})
}
