package web

import (
	"bufio"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func TestAPI(t *testing.T) {
	t.Parallel()
	cluster, callers := start(t, 1, "group.initial.rebalance.delay.ms=0")
	for name, test := range map[string]func(*testing.T, *target.Cluster, caller){
		"messages": testMessages, "bad input": testBadInput, "offsets": testOffsets, "transactions": testTransactions,
		"browse": testBrowse, "browse order": testBrowseOrder,
		"hot": testHot, "many headers": testManyHeaders, "aborted": testAbortedTail,
	} {
		t.Run(name, func(t *testing.T) {
			c := callers[0]
			c.t = t
			test(t, cluster, c)
		})
	}
}

func testMessages(t *testing.T, cluster *target.Cluster, c caller) {
	c.createTopic("m", 7)
	const post, get = "POST /topics/m/messages ", "GET /topics/m/messages?"
	for _, m := range []string{
		`"timestamp":1,"key":"é","value":"aGk=","headers":{"a":"b","c":null}`,
		`"timestamp":2,"key":null,"value":null,"headers":{}`,
		`"timestamp":3,"key":"","value":"","headers":{"":""}`,
		`"timestamp":4,"key":null,"key_base64":"/w==","value":"","headers":{},` +
			`"header_list":[{"key":"a","value":"/w=="}]`,
	} {
		c.want(200, `"partition":0`, post+`{"acks":"1","messages":[{"partition":0,`+m+`}]}`)
		c.want(200, m+"}", get)
	}
	c.createTopic("order", 1) // from github.com/itadventurer/kafka-backup/issues/57
	const unsorted = `"header_list":[{"key":"z","value":"MQ=="},{"key":"a","value":"Mg=="}]`
	c.want(200, `"offset":0`, `POST /topics/order/messages {"messages":[{"value":"",`+unsorted+`}]}`)
	c.want(200, `"headers":{"a":"2","z":"1"},`+unsorted, "GET /topics/order/messages?")
	c.want(200, `"high_watermark":4,"next_offset":2`, get+"offset=1&max_bytes=1")
	c.want(204, "", get+"offset=4&wait_ms=10")
	c.want(200, "id: 3\nevent: start", "GET /topics/m/stream?offset=end&duration_ms=0")
	c.with("Connection", "close").want(202, "", post+`{"acks":"0","messages":[{"partition":0,"value":""}]}`)
	c.want(200, `"offset":4`, get+"offset=4&wait_ms=30000")
	target.Value(admin.DeleteRecords(t.Context(), cluster.Client(t), "m", 2, []int32{0}))
	for _, offset := range []string{"-1", "1", "6"} {
		c.want(416, "starts at 2 and ends at 5", get+"offset="+offset)
	}
	c.want(400, `[{"partition":0,"offset":5},{"partition":1,"offset":-1,"error":"MESSAGE_TOO_LARGE"}]`,
		post+`{"messages":[{"partition":0,"value":""},{"partition":1,"value":"`+strings.Repeat("A", 2<<20)+`"}]}`)
	for key, javaHash := range map[string]int32{"21": -973932308, "foobar": -790332482, "abc": 479470107} {
		c.want(200, fmt.Sprintf(`"partition":%d`, javaHash&0x7fffffff%7),
			post+`{"messages":[{"key":"`+key+`","value":""}]}`)
	}
	c.want(200, `"partition":6,"leader":1,`, "GET /topics/m/metadata")
	events := c.open("GET /topics/m/stream")
	defer events.Body.Close()
	c.want(200, "", "DELETE /console/api/topics/m")
	c.createTopic("m", 1)
	for lines := bufio.NewScanner(events.Body); !strings.Contains(lines.Text(), `"error_code":404`); {
		if !lines.Scan() {
			t.Fatal("the stream of a deleted topic ended without an error")
		}
	}
}

// testManyHeaders checks that a read is limited by its memory, which is far more than its bytes in the log.
func testManyHeaders(_ *testing.T, _ *target.Cluster, c caller) {
	c.createTopic("e", 1)
	message := `{"value":"","header_list":[` + strings.Repeat("{},", 70_000) + "{}]}"
	c.want(200, "", "POST /topics/e/messages {"+repeated(2, message)+"}")
	c.want(200, `"high_watermark":2,"next_offset":1`, "GET /topics/e/messages")
}

func testBadInput(_ *testing.T, _ *target.Cluster, c caller) {
	c.createTopic("b", 2)
	valid := repeated(1, `{"value":""}`)
	for _, body := range []string{
		"", "null", "{", `{"messages":[]}`, `{"messages":[{}]}`, `{"messages":[null]}`, `{"messages":[{"value":"!"}]}`,
		`{"messages":[{"value":"","key":"\ud800"}]}`, `{"messages":[{"value":"","keys":""}]}`,
		"{" + valid + `,"acks":"2"}`, "{" + valid + `,"producer":"e30"}`, "{" + valid + "}{}",
		"{" + valid + `,"producer":"` + strings.Repeat("ICAg", 1<<18) + `eyJpIjoxfQ"}`,
		"{" + repeated(10_001, `{"value":""}`) + "}", "{" + valid + "}" + strings.Repeat(" ", 8<<20),
		`{"messages":[{"value":"","header_list":[` + strings.Repeat("{},", 300_000) + "{}]}]}",
	} {
		c.with("Expect", "100-continue").want(400, "", "POST /topics/b/messages "+body)
	}
	for _, query := range []string{"wait_ms=30001", "max_bytes=0", "partition=-1", "offset=x", "isolation=x"} {
		c.want(400, "must be", "GET /topics/b/messages?"+query)
	}
	c.want(404, "", "GET /topics/b/messages?partition=2")
	c.want(404, "missing", "DELETE /console/api/topics/missing")
	c.want(400, "positive", `POST /transactions/init {"transactional_id":"b","timeout_ms":0}`)
	c.want(404, "", "POST /topics/missing/messages {"+valid+"}")
	c.want(400, "", "GET /consumers/%ff/offsets")
	c.want(400, "malformed", "GET /topics/b/messages?offset=%zz")
	c.want(400, "malformed", "GET /topics/b/messages?partition=0;offset=1")
	c.want(400, "negative", `POST /consumers/b/seek {"to":"timestamp","timestamp":-1,"topic":"b"}`)
	long := strings.Repeat("A", 2<<20)
	c.want(400, "MESSAGE_TOO_LARGE", `POST /topics/b/messages {"acks":"0","messages":[{"value":"`+long+`"}]}`)
	c.want(400, "name must", `POST /console/api/topics/b/configs {"name":"`+long[:1<<15]+`"}`)
	c.want(400, "value must", `POST /console/api/topics/b/configs {"name":"a","value":"`+long[:1<<15]+`"}`)
	c.want(200, "", `POST /console/api/topics/b/configs {"name":"confluent.value.schema.validation","value":"true"}`)
	c.with("Accept", "text/html").want(200, "<title>", "GET /")
	c.want(400, "messages[2]: invalid value", `POST /topics/b/messages {"messages":[`+
		`{"partition":1,"value":null},{"partition":0,"value":null},{"partition":1,"value":""}]}`)
	c.want(405, "", "PUT /topics/b/messages")
	for _, foreign := range []caller{
		c.with("Host", "attacker.example"), c.with("Host", "127.0.0.1.attacker.example:80"), c.with("Origin", "null"),
		c.with("Origin", "http://127.0.0.1:1"), c.with("Sec-Fetch-Site", "same-site"),
	} {
		foreign.want(403, "", `POST /topics/b/messages {"messages":[{"partition":1,"value":null}]}`)
		foreign.want(403, "", "GET /topics/b/messages")
		foreign.want(200, "", "GET /livez")
	}
	c.with("Origin", c.url).want(204, "", "GET /topics/b/messages?partition=1")
}

func testOffsets(t *testing.T, cluster *target.Cluster, c caller) {
	c.createTopic("o", 1)
	c.want(200, "", `POST /topics/o/messages {"messages":[{"value":"","timestamp":10},{"value":""}]}`)
	const commit = `POST /consumers/a%2Fb/offsets {"offsets":[{"topic":"o","partition":0,"offset":1}]}`
	const fetch, seek = "GET /consumers/a%2Fb/offsets", "POST /consumers/a%2Fb/seek "
	c.want(200, `"offsets":[]`, fetch)
	c.want(404, "", seek+`{"to":"end"}`)
	c.want(200, "", commit)
	c.want(200, `"from":1,"to":2`, seek+`{"to":"end","dry_run":true}`)
	c.want(200, `"from":1,"to":0`, seek+`{"to":"beginning"}`)
	c.want(200, "% of retention.ms", "GET /console/api/groups")
	c.want(200, `"from":0,"to":1`, seek+`{"to":"timestamp","timestamp":11}`)
	c.want(200, `"warnings":null`, "GET /console/api/groups/a%2Fb")
	c.want(200, "", `POST /console/api/topics/o/configs {"name":"retention.bytes","value":"45","confirmed":true}`)
	c.want(200, "% of retention.bytes", "GET /console/api/groups/a%2Fb")
	c.want(200, `"offset":1`, fetch)
	cluster.Client(t, kgo.ConsumerGroup("a/b"), kgo.ConsumeTopics("o"))
	c.await(409, "NON_EMPTY_GROUP", seek+`{"to":"end"}`)
	c.want(409, "NON_EMPTY_GROUP", commit)
	p := token(c.want(200, "", `POST /transactions/init {"transactional_id":"o"}`))
	c.want(200, "",
		`POST /transactions/offsets {"group":"a/b","offsets":[{"topic":"o","partition":0,"offset":1}],`+p+"}")
	c.want(200, "", "POST /transactions/commit {"+p+"}")
}

func testTransactions(_ *testing.T, _ *target.Cluster, c caller) {
	c.createTopic("x", 1)
	const begin, read = `POST /transactions/init {"transactional_id":"x"}`, "GET /topics/x/messages"
	publish := func(p string) string { return `POST /topics/x/messages {"messages":[{"value":""}],` + p + "}" }
	offsets := func(p string) string {
		return `POST /transactions/offsets {"group":"x","offsets":[{"topic":"x","partition":0,"offset":9}],` + p + "}"
	}
	p := token(c.want(200, "", begin))
	c.want(409, "written nothing", "POST /transactions/commit {"+p+"}")
	c.want(200, `"offset":0}`, publish(p))
	p = token(c.want(200, `"offset":0,"duplicate":true`, publish(p)))
	c.want(200, "", offsets(p))
	c.want(204, "", read)
	const fromEnd = "GET /topics/x/stream?offset=end&duration_ms=0"
	c.want(200, `{"offset":0}`, fromEnd)
	c.want(200, `{"offset":1}`, fromEnd+"&isolation=read_uncommitted")
	c.want(200, `"cursor":[0]`, `POST /console/api/topics/x/browse {"from":"tail"}`)
	c.want(400, "INVALID_TOPIC", `POST /topics/__transaction_state/messages {"acks":"0","messages":[{"value":""}]}`)
	c.want(200, `"messages":[]`, `POST /console/api/topics/x/browse {"from":"newest"}`)
	c.want(200, "", read+"?isolation=read_uncommitted")
	p = token(c.want(200, "", "POST /transactions/abort {"+p+"}"))
	c.want(200, `"offsets":[]`, "GET /consumers/x/offsets")
	p = token(c.want(200, `"offset":2}`, publish(p)))
	p = token(c.want(200, `"offset":3}`, publish(p)))
	c.want(200, "", offsets(p))
	next := token(c.want(200, "", "POST /transactions/commit {"+p+"}"))
	c.want(200, next, "POST /transactions/commit {"+p+"}")
	c.want(200, `"messages":[{"offset":2,`, read+"?wait_ms=30000&max_bytes=1")
	c.want(200, `"offset":9`, "GET /consumers/x/offsets")
	c.want(200, "", begin)
	c.want(409, "", publish(next))
	c.want(409, "", "POST /transactions/commit {"+next+"}")
}

// testAbortedTail checks that readers get past a long run of offsets without a visible message.
func testAbortedTail(_ *testing.T, _ *target.Cluster, c caller) {
	c.createTopic("a", 1)
	c.want(200, "", `POST /topics/a/messages {"messages":[{"key":"kept","value":""}]}`)
	p := token(c.want(200, "", `POST /transactions/init {"transactional_id":"a"}`))
	c.want(200, "", "POST /topics/a/messages {"+repeated(5000, `{"value":""}`)+","+p+"}")
	c.want(200, "", "POST /transactions/abort {"+p+"}")
	c.await(200, "id: 5001\nevent: progress", "GET /topics/a/stream?offset=1&duration_ms=0")
	c.want(200, `"kept"`, `POST /console/api/topics/a/browse {"from":"newest"}`)
}

// testBrowse checks that the pages have every match once, also where a page's bytes do not cover its records.
func testBrowse(t *testing.T, cluster *target.Cluster, c caller) {
	c.createTopic("s", 40)
	for codec, padding := range map[kgo.CompressionCodec]int{kgo.ZstdCompression(): 100, kgo.NoCompression(): 30_000} {
		var records []*kgo.Record
		for i := range 100 {
			value := fmt.Appendf(nil, "Class%d %*s", i%2, padding, "")
			records = append(records, &kgo.Record{Topic: "s", Partition: int32(max(0, i-60)), Value: value})
		}
		cl := cluster.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codec))
		target.Value(cl.ProduceSync(t.Context(), records...).First())
	}
	type position struct{ Partition, Offset int }
	type page struct {
		Messages []position
		Cursor   []int
		More     bool
	}
	for search, want := range map[string]int{
		`"newest"`: 200, `"newest","filter":"cLASS1"`: 100, `"beginning","filter":"class0"`: 100, `"time","at":1`: 200,
		`"time","at":99999999999999`: 0, `"offset","at":100,"partition":0`: 22,
	} {
		seen, total := map[position]bool{}, 0
		for p := (page{More: true}); p.More && total <= want; total += len(p.Messages) {
			cursor := strings.ReplaceAll(fmt.Sprint(p.Cursor), " ", ",")
			p = decode[page](c.want(200, "",
				`POST /console/api/topics/s/browse {"from":`+search+`,"cursor":`+cursor+"}"))
			for _, m := range p.Messages {
				seen[m] = true
			}
		}
		if len(seen) != want || total != want {
			t.Errorf("%s: %d messages, %d distinct; want %d", search, total, len(seen), want)
		}
	}
}

// testBrowseOrder checks that the pages follow each other in time, however the records are spread over the partitions.
func testBrowseOrder(t *testing.T, cluster *target.Cluster, c caller) {
	const records = 3000
	cl := cluster.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	first := time.Now().Add(-time.Hour).UnixMilli()
	for topic, partitionOf := range map[string]func(i int) int{
		"even": func(i int) int { return i % 6 }, "skewed": func(i int) int { return i % 2 * (i / 2 % 6) },
		"runs": func(i int) int { return i / 500 }, "wide": func(i int) int { return i * i % 199 },
	} {
		c.createTopic(topic, map[bool]int{true: 199, false: 6}[topic == "wide"])
		var all []*kgo.Record
		for i := range records {
			all = append(all, &kgo.Record{
				Topic: topic, Partition: int32(partitionOf(i)), Timestamp: time.UnixMilli(first + int64(i)),
				Value: fmt.Appendf(nil, "class%d", i%7),
			})
		}
		target.Must(t, cl.ProduceSync(t.Context(), all...).FirstErr())
		for _, s := range []struct {
			from, filter string
			start, step  int
		}{
			{"beginning", "", 0, 1}, {"newest", "", records - 1, -1}, {"time", "", 1337, 1},
			{"beginning", "class3", 3, 7}, {"newest", "class3", records - 1, -7},
		} {
			search, want, scanned := map[string]any{"from": s.from, "filter": s.filter}, s.start, 0
			if s.from == "time" {
				search["at"], scanned = first+int64(s.start), s.start
			}
			for more := true; more; {
				p := decode[struct {
					Messages      []struct{ Timestamp int64 }
					Cursor, Times []*int64
					More          bool
					Scanned       int
				}](c.want(200, "", fmt.Sprintf("POST /console/api/topics/%s/browse %s", topic,
					target.Value(json.Marshal(search)))))
				for _, m := range p.Messages {
					if got := int(m.Timestamp - first); got != want {
						t.Fatalf("%s, %+v: got record %d, want %d", topic, s, got, want)
					}
					want += s.step
				}
				search["cursor"], search["times"], more, scanned = p.Cursor, p.Times, p.More, scanned+p.Scanned
			}
			if want >= 0 && want < records || scanned != records {
				t.Errorf("%s, %+v: ended before record %d, and counted %d of %d", topic, s, want, scanned, records)
			}
		}
	}
}

func testHot(t *testing.T, cluster *target.Cluster, c caller) {
	c.createTopic("h", 4)
	for p := range 4 {
		c.want(200, "", "POST /topics/h/messages {"+repeated(100, fmt.Sprintf(`{"partition":%d,"value":""}`, p))+"}")
	}
	c.want(200, `"advice":[]`, "GET /console/api/topics/h/hot")
	c.want(200, "", "POST /topics/h/messages {"+repeated(600, `{"key":"big","value":""}`)+"}")
	r := process.Run(t, time.Minute, highwater, "topic", "hot", "h", "-b", cluster.Bootstrap())
	if r.Code != 0 || !strings.Contains(r.Stdout, `Key "big" has about 60%`) || !strings.Contains(r.Stdout, "Salt") {
		t.Errorf("topic hot: %+v", r)
	}
}

// follow reads a stream until it ends or has reached an offset. It checks that each message continues from last and
// has its offset as key, and returns the last offset.
func follow(t *testing.T, lines *bufio.Scanner, last, until int) int {
	for id := ""; last < until && lines.Scan(); id = lines.Text() {
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if !ok || id == "event: start" {
			continue
		}
		last++
		if id != fmt.Sprint("id: ", last) || decode[struct{ Key string }](data).Key != strconv.Itoa(last) {
			t.Errorf("got %s, %s; want offset and key %d", id, data, last)
		}
	}
	return last
}

// One stream is served by the killed leader and resumes elsewhere. The other stays open on a follower.
func TestStream_ResumesAcrossLeaderKill(t *testing.T) {
	t.Parallel()
	cluster, callers := start(t, 3, "")
	callers[0].createTopic("t", 1)
	var leader int
	for _, c := range callers {
		metadata := decode[struct{ Partitions []struct{ Leader int } }](c.await(200, "", "GET /topics/t/metadata"))
		leader = metadata.Partitions[0].Leader - 1
	}
	others := slices.Delete(slices.Clone(callers), leader, leader+1)
	const last, stream = 39, "GET /topics/t/stream?offset=end&duration_ms=120000"
	broken, kept := bufio.NewScanner(callers[leader].open(stream).Body), bufio.NewScanner(others[0].open(stream).Body)
	p, reached := token(others[0].want(200, "", "POST /producers/init")), -1
	for i := range last + 1 {
		publish := fmt.Sprintf(`POST /topics/t/messages {"messages":[{"key":"%d","value":""}],%s}`, i, p)
		others[0].await(200, "", publish)
		if i == last/2 {
			reached = follow(t, broken, -1, i-3)
			cluster.Nodes[leader].Kill(t)
		}
		p = token(others[1].await(200, fmt.Sprintf(`"offset":%d`, i), publish)) // as if the response had been lost
	}
	resumed := bufio.NewScanner(others[1].with("Last-Event-ID", strconv.Itoa(reached)).open(stream).Body)
	if a, b := follow(t, resumed, reached, last), follow(t, kept, -1, last); a != last || b != last {
		t.Errorf("the streams ended at offsets %d and %d, want %d", a, b, last)
	}
	others[0].want(200, "", `POST /console/api/topics/t/configs {"name":"min.insync.replicas","value":"3"}`)
	others[0].await(503, "NOT_ENOUGH_REPLICAS", `POST /topics/t/messages {"messages":[{"value":""}]}`)
}

// A request that waits for a hung leader moves to its successor once the leader is fenced.
func TestPublish_OutlastsHungLeader(t *testing.T) {
	t.Parallel()
	cluster, callers := start(t, 3, "")
	callers[0].createTopic("t", 3)
	const publish = `POST /topics/t/messages {"messages":[` +
		`{"partition":0,"value":""},{"partition":1,"value":""},{"partition":2,"value":""}]}`
	callers[0].want(200, "", publish)
	cluster.Nodes[2].Process.(*process.Broker).Freeze(t)
	began := time.Now()
	callers[0].want(200, "", publish)
	const produceTimeout = 15 * time.Second
	if took := time.Since(began); took > produceTimeout {
		t.Errorf("the request took %s, so it waited for its timeout at the hung leader", took)
	}
}
