package web

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/highwater-log/highwater/server/admin/deadletters"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// tieringProperties returns the settings of a broker that uploads segments at once.
func tieringProperties(t *testing.T) string {
	return "remote.storage.url=file://" + t.TempDir() + "\nremote.log.manager.task.interval.ms=100\n"
}

// createTieredTopic creates a topic, and writes enough to seal a segment in each partition.
func createTieredTopic(t *testing.T, cluster *target.Cluster, name string, partitions int32) {
	cluster.CreateTopic(t, name, partitions, "remote.storage.enable=true", "segment.bytes=1048576",
		"local.retention.bytes=1048576")
	cl := cluster.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i := range 4 * partitions {
		r := &kgo.Record{Topic: name, Partition: i % partitions, Value: []byte(strings.Repeat("x", 600_000))}
		target.Must(t, cl.ProduceSync(t.Context(), r).FirstErr())
	}
}

// openTransaction leaves a transaction with one record open.
func openTransaction(t *testing.T, cluster *target.Cluster, id, topic string) {
	cl := cluster.Client(t, kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	target.Must(t, cl.BeginTransaction())
	target.Must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("pending")}).FirstErr())
}

func TestConsole(t *testing.T) {
	t.Parallel()
	cluster, callers := start(t, 1, tieringProperties(t)+"group.initial.rebalance.delay.ms=0")
	for name, test := range map[string]func(*testing.T, *target.Cluster, caller){
		"topics": testConsoleTopics, "trash": testConsoleTrash, "dead letters": testConsoleDeadLetters,
		"reassignments": testConsoleReassignments, "quotas": testConsoleQuotas, "backups": testConsoleBackups,
		"compressed letters": testConsoleCompressedLetters, "field filter": testConsoleFieldFilter,
		"search limits": testConsoleSearchLimits, "consumers": testConsoleConsumers,
	} {
		t.Run(name, func(t *testing.T) {
			c := callers[0]
			c.t = t
			test(t, cluster, c)
		})
	}
	testConsoleTransactions(t, cluster, callers[0]) // last, because it destroys the coordinator's state
}

func testConsoleTopics(t *testing.T, cluster *target.Cluster, c caller) {
	cluster.CreateTopic(t, "compacted", 1, "cleanup.policy=compact")
	c.want(200, `"compacted":true`, "GET /console/api/topics/compacted")
	c.want(200, `"tiered":false,"remote_bytes":null`, "GET /console/api/topics/compacted")
	c.want(200, `"summary":null`, "GET /console/api/tiering/compacted")
	createTieredTopic(t, cluster, "tiered", 1)
	for _, route := range []string{"topics", "topics/tiered", "tiering", "tiering/tiered"} {
		c.await(200, `"remote_bytes":1800`, "GET /console/api/"+route) // three sealed segments
	}
	c.want(200, `"total":1}`, "GET /console/api/tiering")
}

func testConsoleTrash(t *testing.T, _ *target.Cluster, c caller) {
	remove := func() string {
		c.want(200, "", "DELETE /console/api/topics/old")
		return decode[struct{ Rows []struct{ ID string } }](
			c.await(200, `"offsets":1,`, "GET /console/api/trash?filter=OLD")).Rows[0].ID
	}
	c.want(200, "", `POST /console/api/topics {"name":"old","partitions":1}`)
	c.want(200, "", `POST /topics/old/messages {"messages":[{"value":"","timestamp":1}]}`)
	id := remove()
	undelete := `POST /console/api/trash/old/undelete {"id":"` + id + `","as":"old"`
	c.want(409, "would be deleted again at once", undelete+"}")
	c.want(200, `"expired_offsets":1`, undelete+`,"retention_ms":1000,"dry_run":true}`)
	c.want(404, "", "GET /topics/old/metadata")
	c.want(200, `"expired_offsets":0`, undelete+`,"retention_ms":-1}`)
	c.await(200, `"high_watermark":1`, "GET /topics/old/messages")
	c.want(404, "the trash has no topic", `POST /console/api/trash/old/purge {"id":"`+id+`"}`)
	remove()
	c.want(404, "the trash has no topic", `POST /console/api/trash/old/purge {"id":""}`)
	c.want(200, "", `POST /console/api/trash/old/purge {"id":"`+id+`"}`)
	c.await(200, `"total":0`, "GET /console/api/trash?filter=old")
}

func testConsoleDeadLetters(t *testing.T, cluster *target.Cluster, c caller) {
	c.createTopic("work", 1)
	cluster.CreateTopic(t, "failed", 1, "errors.deadletterqueue.group.enable=true")
	letter := &kgo.Record{Topic: "failed", Value: []byte("again")}
	for key, value := range map[string]string{
		"topic": "work", "partition": "0", "offset": "7", "group": "g", "message": strings.Repeat("long ", 100),
	} {
		letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: "__dlq.errors." + key, Value: []byte(value)})
	}
	var letters []*kgo.Record
	for range 502 {
		letters = append(letters, new(*letter))
	}
	target.Must(t, cluster.Client(t).ProduceSync(t.Context(), letters...).FirstErr())
	c.want(200, `{"rows":[{"name":"failed","enabled":true,"start":0,"end":502,`, "GET /console/api/dead-letters")
	list := decode[struct{ Letters []struct{ Message string } }](
		c.want(200, `"more":true`, "GET /console/api/dead-letters/failed"))
	if len(list.Letters) != 500 || len(list.Letters[0].Message) != 300 {
		t.Errorf("%d letters with messages of %d bytes, want 500 and 300",
			len(list.Letters), len(list.Letters[0].Message))
	}

	const redrive = "POST /console/api/dead-letters/failed/redrive "
	c.want(400, "limit must", redrive+`{}`)
	c.want(404, "missing", redrive+`{"limit":1,"to":"missing"}`)
	c.want(200, `"work":502`, redrive+`{"limit":1000,"dry_run":true}`)
	c.want(200, `"written":{}`, redrive+`{"limit":1000,"group":"other"}`)
	c.want(200, `"work":501`, redrive+`{"limit":501}`)
	c.want(200, `"high_watermark":501`, "GET /topics/work/messages")
	c.want(200, `{"letters":[{"topic":"failed","partition":0,"offset":501,`, "GET /console/api/dead-letters/failed")
	c.want(200, `"redriven":true`, "GET /console/api/dead-letters/failed?show=all")
}

// One small response can hold far more letters than fit in the memory that the console reserves for them.
func testConsoleCompressedLetters(t *testing.T, cluster *target.Cluster, _ caller) {
	cluster.CreateTopic(t, "large", 1)
	cl := cluster.Client(t, kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	letter := kgo.Record{Topic: "large", Value: make([]byte, 900_000)}
	for key, value := range map[string]string{"topic": "large", "partition": "0", "offset": "0", "group": "g"} {
		letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: "__dlq.errors." + key, Value: []byte(value)})
	}
	for range 12 {
		target.Must(t, cl.ProduceSync(t.Context(), new(letter)).FirstErr())
	}
	var pageEnds []int64
	target.Value(deadletters.Client{Kafka: cl, Timeout: time.Minute}.Redrive(t.Context(), deadletters.RedriveOptions{
		Selection: deadletters.Selection{Topic: "large"}, DryRun: true,
		Progress: func(last deadletters.Position) { pageEnds = append(pageEnds, last.Offset) },
	}))
	if want := []int64{4, 9, 11}; !slices.Equal(pageEnds, want) {
		t.Errorf("the pages end at offsets %v, want %v", pageEnds, want)
	}
}

func testConsoleReassignments(_ *testing.T, _ *target.Cluster, c caller) {
	c.createTopic("moved", 2)
	const plan = `POST /console/api/reassignments/plan {"topic":"moved",`
	c.want(200, `[{"topic":"moved","partition":1,"replicas":[1],`, plan+`"partition":1,"replicas":[1]}`)
	c.want(404, "not -1", plan+`"partition":-1,"replicas":[1]}`)
	c.want(400, "name 1 to", plan+`"replicas":[]}`)
	c.want(409, "no broker 9 is registered", plan+`"replicas":[9]}`)
	c.want(409, "NO_REASSIGNMENT_IN_PROGRESS", `POST /console/api/reassignments [{"topic":"moved","partition":0}]`)
	c.want(200, `{"rows":[],"total":0}`, "GET /console/api/reassignments")
}

func testConsoleQuotas(_ *testing.T, _ *target.Cluster, c caller) {
	const alter = `POST /console/api/quotas {"entity":{"user":"u","client-id":null},"quotas":`
	c.want(200, "", alter+`{"producer_byte_rate":5,"consumer_byte_rate":6}}`)
	c.want(200, "", alter+`{"producer_byte_rate":null}}`)
	c.await(200, `"quotas":{"consumer_byte_rate":6}`, "GET /console/api/quotas")
	c.want(200, `"total":0`, "GET /console/api/quotas?filter=other")
	c.want(400, "", alter+`{"unknown":1}}`)
	c.want(400, "must each have", alter+`{}}`)
	c.want(200, `"enforced":false`, "GET /console/api/acls")
}

func testConsoleBackups(t *testing.T, cluster *target.Cluster, c caller) {
	c.want(200, `"completed":0,"attempted":0`, "GET /console/api/backups")
	cluster.Run(t, 0, "backup create --rate 0 --to file://"+t.TempDir())
	c.await(200, `"completed":1`, "GET /console/api/backups")
	c.want(200, `"attempted":1`, "GET /console/api/backups")
}

func testConsoleTransactions(t *testing.T, cluster *target.Cluster, c caller) {
	const list, abort = "GET /console/api/transactions", "POST /console/api/transactions/abort "
	c.createTopic("txn", 1)
	openTransaction(t, cluster, "first.id", "txn")
	openTransaction(t, cluster, "first-id", "txn")
	c.want(200, `"partitions":1,"topics":["txn"]`, list)
	c.want(200, `"total":1`, list+"?filter=T.I")
	c.want(200, "", abort+`{"transactional_id":"first.id"}`)
	c.want(409, "no transaction to abort", abort+`{"transactional_id":"first.id"}`)
	c.want(200, `"total":1`, list)
	c.want(200, `"total":2`, list+"?show=all")

	const open = "/console/api/topics/txn/transactions"
	const abortHanging = "POST " + open + `/abort {"partition":0,"start_offset":1}`
	c.want(200, `"transactional_id":"first-id"`, "GET "+open)
	c.want(409, "is not hanging", abortHanging)
	target.Value(cluster.Admin(t).DeleteTopic(t.Context(), "__transaction_state"))
	c.await(200, `"transactional_id":""`, "GET "+open)
	c.want(200, "", abortHanging)
	c.want(200, `"total":0`, "GET "+open)
}

func TestConsole_AppliesTheCallersPermissions(t *testing.T) {
	t.Parallel()
	cluster, c := startSecure(t)
	root, bob := c.basic("admin:secret"), c.basic("bob:pass word")
	acl := func(operation, resource, name string) string {
		return fmt.Sprintf(`{"principal":"User:bob","host":"*","permission":"ALLOW","operation":%q,`+
			`"resource_type":%q,"pattern_type":"LITERAL","name":%q}`, operation, resource, name)
	}
	describe := acl("DESCRIBE", "TOPIC", "dlq.seen")
	root.want(200, "{}", `POST /console/api/users {"name":"bob","password":"pass word"}`)
	root.want(200, "", "POST /console/api/acls ["+describe+","+acl("DESCRIBE", "TOPIC", "gone")+"]")
	root.want(200, `{"rows":[{"name":"bob","credentials":[{"mechanism":"SCRAM-SHA-256","iterations":4096},`+
		`{"mechanism":"SCRAM-SHA-512","iterations":4096}]}],"total":1}`, "GET /console/api/users?filter=bob")
	for _, topic := range []string{"dlq.seen", "dlq.hidden", "gone", "gone.hidden"} {
		root.createTopic(topic, 1)
	}
	root.want(200, "", "DELETE /console/api/topics/gone")
	root.want(200, "", "DELETE /console/api/topics/gone.hidden")
	root.want(200, "", `POST /transactions/init {"transactional_id":"hidden"}`)

	for _, route := range []string{"dead-letters", "trash", "transactions?show=all"} {
		root.await(200, "hidden", "GET /console/api/"+route)
		if strings.Contains(bob.want(200, "", "GET /console/api/"+route), "hidden") {
			t.Errorf("%s lists what the caller may not describe", route)
		}
	}
	id := decode[struct{ Rows []struct{ ID string } }](bob.want(200, "gone", "GET /console/api/trash")).Rows[0].ID
	for _, request := range []string{
		"GET users", "GET acls", "GET quotas", "GET reassignments", "GET backups", "GET disks", "GET mirrors",
		"GET clients", `POST maintenance {"minutes":1}`,
		"GET traffic?by=broker", "GET dead-letters/dlq.hidden", "GET tiering/dlq.hidden",
		"GET topics/dlq.seen/transactions", `POST users {"name":"bob","password":"x"}`, `DELETE users {"name":"admin"}`,
		"POST acls [" + describe + "]", "DELETE acls " + describe,
		`POST quotas {"entity":{"user":"bob"},"quotas":{"producer_byte_rate":1}}`,
		`POST reassignments [{"topic":"dlq.seen","partition":0,"replicas":[1]}]`,
		`POST transactions/abort {"transactional_id":"hidden"}`, `POST trash/gone/purge {"id":"` + id + `"}`,
		`POST trash/gone/undelete {"id":"` + id + `","as":"gone"}`, `POST dead-letters/dlq.hidden/redrive {"limit":1}`,
	} {
		request = strings.Replace(request, " ", " /console/api/", 1)
		c.want(401, "", request)
		bob.want(403, "AUTHORIZATION_FAILED", request)
	}

	// A live transaction must not appear to hang because the caller may not describe its ID.
	root.createTopic("live", 1)
	root.want(200, "", "POST /console/api/acls ["+acl("READ", "TOPIC", "live")+"]")
	cluster.ClientOptions = []kgo.Opt{kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism())}
	openTransaction(t, cluster, "hidden-live", "live")
	bob.await(200, `"transactional_id":"","id_hidden":true`, "GET /console/api/topics/live/transactions")
	bob.want(409, "cannot tell whether",
		`POST /console/api/topics/live/transactions/abort {"partition":0,"start_offset":0}`)
	root.want(200, "", "DELETE /console/api/acls "+acl("READ", "TOPIC", "live"))

	// A field that is missing, or that matches anything, would delete other ACLs too.
	for change := range slices.Chunk([]string{
		`"DESCRIBE"`, `"ANY"`, `"LITERAL"`, `"MATCH"`, `"dlq.seen"`, `""`,
		`"host":"*",`, "", `"permission":"ALLOW",`, "",
	}, 2) {
		root.want(400, "", "DELETE /console/api/acls "+strings.Replace(describe, change[0], change[1], 1))
	}
	root.want(400, "never match", "POST /console/api/acls ["+strings.Replace(describe, "*", "a.example", 1)+"]")
	root.want(200, "", "DELETE /console/api/acls "+describe)
	root.want(200, `"name":"gone"}],"total":1,"enforced":true`, "GET /console/api/acls")
	root.want(200, "", `DELETE /console/api/users {"name":"bob"}`)
	bob.await(401, "", "GET /console/api/session")
}
