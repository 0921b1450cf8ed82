package interop

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(scenario{name: "tool acls", run: aclTool}, scenario{name: "tool configs quotas", run: quotaTool})
}

// aclTool checks that the tool's --producer and --consumer roles are enough for a client, until they are removed.
func aclTool(shared *env) {
	s := newSecure(shared, "super.users=User:admin",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	settings := s.write(s.properties("java", "PLAIN")...)
	run := func(args ...string) string {
		return s.run(tool(s.env, "AclCommand", append(args, "--topic", s.topic, "--command-config", settings)...))
	}
	s.createTopic()
	superUser := s.cluster.Client(s, s.login("admin", adminPassword)...)
	target.Must(s, admin.SetPassword(s.Context(), superUser, "alice", "pw", 4096))
	run("--add", "--allow-principal", "User:alice", "--producer", "--consumer", "--group", s.topic)
	s.match(run("--list"), 4, `principal=User:alice, host=\*, operation=\w+, permissionType=ALLOW`)
	alice := s.cluster.Client(s,
		append(s.login("alice", "pw"), kgo.ConsumerGroup(s.topic), kgo.ConsumeTopics(s.topic))...)
	produce := func() error { return alice.ProduceSync(s.Context(), &kgo.Record{Topic: s.topic}).FirstErr() }
	target.Must(s, produce())
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	defer cancel()
	target.Must(s, alice.PollFetches(ctx).Err())
	target.Must(s, alice.CommitUncommittedOffsets(ctx))
	run("--remove", "--force")
	s.await(func() error {
		if !errors.Is(produce(), kerr.TopicAuthorizationFailed) {
			return errors.New("a write was not denied after the revocation")
		}
		return nil
	})
}

func quotaTool(e *env) {
	run := func(args ...string) string {
		return e.run(tool(e, "ConfigCommand", append(args, "--client", e.topic)...))
	}
	run("--alter", "--add-config", "producer_byte_rate=1024,request_percentage=12.5")
	run("--alter", "--delete-config", "producer_byte_rate")
	e.match(run("--describe"), 1, `are request_percentage=12.5$`)
}
