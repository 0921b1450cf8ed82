package rest_test

import (
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/server"
	"github.com/highwater-log/highwater/server/internal/embedded"
)

const messages = "/topics/t/messages"

// start returns a broker with a topic t of one partition.
func start(t *testing.T) *server.Broker {
	t.Parallel()
	b := embedded.Start(t, embedded.Config(t, nil))
	_, err := kadm.NewClient(embedded.Client(t, b)).CreateTopic(embedded.Context(t), 1, 1, nil, "t")
	embedded.Must(t, err)
	return b
}

func TestPublishReadAndCommit(t *testing.T) {
	b := start(t)
	const (
		text      = `"timestamp":1,"key":"k","value":"YQ==","headers":{"a":null,"b":"c"}`
		binary    = `"key_base64":"/w==","value":null,"headers":{},"header_list":[{"key":"h","value":"/w=="}]`
		offset    = `{"topic":"t","partition":0,"offset":1}`
		committed = `{"offsets":[` + offset + `]}`
	)
	for _, step := range []struct {
		path, body string
		status     int
		want       string
	}{
		{messages, `{"messages":[{"value":""},{"key":"k"}]}`, 400, "value is required"},
		{messages, `{"messages":[{"value":"","key":"k","key_base64":"YQ=="}]}`, 400, "exclude each other"},
		{messages, `{"messages":[{"value":""},{"value":"","partition":1}]}`, 404, "UNKNOWN_TOPIC_OR_PARTITION"},
		{messages, "", 204, ""}, // The refused requests have written nothing.
		{messages, `{"messages":[{` + text + `},{` + binary + `}]}`, 200, `"offset":1`},
		{messages + "?max_bytes=1", "", 200, text + `}],"high_watermark":2,"next_offset":1`},
		{messages + "?offset=1", "", 200, binary},
		{messages + "?offset=end", "", 204, ""},
		{messages + "?offset=3", "", 416, "starts at 0 and ends at 2"},
		{"/topics/t/stream?offset=1&duration_ms=1000", "", 200, binary},
		{"/consumers/g/offsets", `{"offsets":[` + offset + `,` + offset + `]}`, 400, "twice"},
		{"/consumers/g/offsets", `{"offsets":[{"topic":"t","offset":1}]}`, 400, "needs a partition"},
		{"/consumers/g/offsets", committed, 200, committed},
		{"/consumers/g/seek", `{"to":"timestamp","timestamp":-1}`, 400, "must not be negative"},
		{"/consumers/g/seek", `{"to":"beginning","dry_run":true}`, 200, `"from":1,"to":0`},
		{"/consumers/g/seek", `{"to":"end"}`, 200, `"from":1,"to":2`},
		{"/consumers/g/offsets", "", 200, `"offset":2`},
	} {
		embedded.HTTP(t, b, step.path, step.body, step.status, step.want)
	}
}

func TestRetriesAndTransactions(t *testing.T) {
	b := start(t)
	// post returns the field "producer" of the response.
	post := func(path, fields, want string) string {
		t.Helper()
		return regexp.MustCompile(`"producer":"[^"]*"`).FindString(embedded.HTTP(t, b, path, "{"+fields+"}", 200, want))
	}
	const one = `,"messages":[{"value":""}]`
	token := post("/producers/init", "", "")
	post(messages, token+one, `"offset":0`)
	post(messages, token+one, `"offset":0`)

	token = post("/transactions/init", `"transactional_id":"x"`, "")
	token = post(messages, token+one, `"offset":1`)
	embedded.HTTP(t, b, messages+"?offset=1", "", 204, "")
	embedded.HTTP(t, b, messages+"?offset=1&isolation=read_uncommitted", "", 200, `"offset":1`)
	token = post("/transactions/abort", token, "")
	token = post(messages, token+one, `"offset":3`)
	token = post("/transactions/offsets", token+`,"group":"g","offsets":[{"topic":"t","partition":0,"offset":1}]`, "")
	token = post("/transactions/commit", token, "")
	embedded.HTTP(t, b, messages+"?offset=1&wait_ms=30000", "", 200, `"messages":[{"offset":3`)
	embedded.HTTP(t, b, "/consumers/g/offsets", "", 200, `"offset":1`)

	post("/transactions/init", `"transactional_id":"x"`, "")
	embedded.HTTP(t, b, messages, "{"+token+one+"}", 409, "")
}
