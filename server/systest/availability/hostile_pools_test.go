package availability

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The loads in this file run against the first broker until ctx ends, and may run on any goroutine. Their users come
// from securedCluster.addTenant, and their topics have the name of the user.

const poolPassword = "test-password" // of every user

// securedCluster is one broker that requires SASL and enforces ACLs. Its super user is admin.
type securedCluster struct {
	*target.Cluster
	http         string // address of the HTTP listener
	passwordFile string
}

// startSecured starts a securedCluster with executable, which may wrap the binary under test.
func startSecured(t testing.TB, executable string, properties ...string) *securedCluster {
	c := &securedCluster{http: process.FreeAddress(t), passwordFile: filepath.Join(t.TempDir(), "password")}
	target.Must(t, os.WriteFile(c.passwordFile, []byte(poolPassword), 0o600))
	c.Cluster = target.Highwater(t, executable, 1, append([]string{
		"listeners=SASL_PLAINTEXT://{address}", "http.listener=" + c.http, "sasl.enabled.mechanisms=PLAIN",
		"sasl.bootstrap.password.file=" + c.passwordFile, "super.users=User:admin", "num.shards=1",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
	}, properties...)...)
	c.ClientOptions = []kgo.Opt{kgo.DisableClientMetrics()}
	return c
}

func asUser(user string) kgo.Opt {
	return kgo.SASL(plain.Auth{User: user, Pass: poolPassword}.AsMechanism())
}

// command runs a command as admin, and returns all that it prints.
func (c *securedCluster) command(t testing.TB, line string) (output string, code int) {
	cmd := process.Command(t.Context(), highwater, strings.Fields(line)...)
	if !strings.HasPrefix(line, "schema") {
		cmd.Args = append(cmd.Args, "-b", c.Bootstrap())
	}
	cmd.Env = append(cmd.Env, "HIGHWATER_CLIENT_SECURITY_PROTOCOL=SASL_PLAINTEXT",
		"HIGHWATER_CLIENT_SASL_MECHANISM=PLAIN", "HIGHWATER_CLIENT_SASL_USERNAME=admin",
		"HIGHWATER_CLIENT_SASL_PASSWORD="+poolPassword)
	text, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return string(text), cmd.ProcessState.ExitCode()
}

func (c *securedCluster) addUser(t testing.TB, user string) {
	if output, code := c.command(t, "user set "+user+" --password-file "+c.passwordFile); code != 0 {
		t.Fatal(output)
	}
}

// addTenant adds a user with a topic of its name, and all rights on the resources that begin with that name.
func (c *securedCluster) addTenant(t testing.TB, user string, partitions int32, configs ...string) {
	c.addUser(t, user)
	admin := kadm.NewClient(c.Client(t, asUser("admin")))
	defer admin.Close()
	set := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		set[key] = &value
	}
	target.Value(admin.CreateTopic(t.Context(), partitions, -1, set, user))
	acls := kadm.NewACLs().Allow("User:" + user).AllowHosts().Topics(user).Groups(user).TransactionalIDs(user).
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll)
	for _, created := range target.Value(admin.CreateACLs(t.Context(), acls)) {
		target.Must(t, created.Err)
	}
}

// awaitFullPools waits until `cluster status` has reported each of the named pools.
func (c *securedCluster) awaitFullPools(t testing.TB, pools ...string) {
	t.Helper()
	var seen strings.Builder
	target.Eventually(t, 2*time.Minute, func() error {
		output, _ := c.command(t, "cluster status --output json")
		seen.WriteString(output)
		for _, pool := range append(pools, "pool-full") {
			if !strings.Contains(seen.String(), `"`+pool+`"`) {
				return fmt.Errorf("the status does not report %q:\n%s", pool, output)
			}
		}
		return nil
	})
}

// callHTTP sends a request on a new connection, as a probe does, and fails unless the status is 200. user may be empty.
func callHTTP(ctx context.Context, address, user, method, path, body string) error {
	req := target.Value(http.NewRequestWithContext(ctx, method, "http://"+address+path, strings.NewReader(body)))
	req.Close = true
	if user != "" {
		req.SetBasicAuth(user, poolPassword)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	reply, err := io.ReadAll(resp.Body)
	return errors.Join(err,
		target.Expect(resp.StatusCode == http.StatusOK, "%s %s: %s: %.300s", method, path, resp.Status, reply))
}

// holdConnections keeps n connections to address, from another host address than the well-behaved clients have. It
// calls use for each, waits until the broker closes it, and replaces it after a pause.
func holdConnections(ctx context.Context, address string, n int, pause time.Duration, use func(net.Conn) error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	var running sync.WaitGroup
	for range n {
		running.Go(func() {
			for active := true; active; active = target.Sleep(ctx, pause) {
				conn, err := dialer.DialContext(ctx, "tcp", address)
				if err != nil {
					continue
				}
				stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
				if use(conn) == nil {
					_, _ = io.Copy(io.Discard, conn) // until either side closes it
				}
				stop()
				_ = conn.Close()
			}
		})
		target.Sleep(ctx, time.Millisecond)
	}
	running.Wait()
}

func poolFrame(req kmsg.Request, version int16) []byte {
	req.SetVersion(version)
	return kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)
}

func poolLogin(conn net.Conn, user string) error {
	for _, req := range []kmsg.Request{
		&kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"},
		&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00" + poolPassword)},
	} {
		if _, err := conn.Write(poolFrame(req, 1)); err != nil {
			return err
		}
		var size int32
		if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, conn, int64(size)); err != nil {
			return err
		}
	}
	return nil
}

// slowUploadLoad sends 30 MiB of a 40 MiB request on each connection, and then a byte every second. user needs no ACL.
func slowUploadLoad(ctx context.Context, _ testing.TB, c *target.Cluster, user string, connections int) {
	request := poolFrame(&kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: user, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: make([]byte, 40<<20)}}},
	}}, 9)
	holdConnections(ctx, c.Nodes[0].Address, connections, time.Second, func(conn net.Conn) error {
		if err := poolLogin(conn, user); err != nil {
			return err
		}
		_, err := conn.Write(request[:30<<20])
		for err == nil && target.Sleep(ctx, time.Second) {
			_, err = conn.Write([]byte{0})
		}
		return err
	})
}

// idleConnectionsLoad logs in on many connections, and sends nothing more. user needs no ACL.
func idleConnectionsLoad(ctx context.Context, _ testing.TB, c *target.Cluster, user string, connections int) {
	// Each login costs the broker a key derivation, so only some run at once. With one at a time, the round trips on a
	// busy host would keep the pool from filling for minutes.
	turn := make(chan struct{}, 16)
	holdConnections(ctx, c.Nodes[0].Address, connections, 10*time.Second, func(conn net.Conn) error {
		turn <- struct{}{}
		defer func() { <-turn }()
		return poolLogin(conn, user)
	})
}

// stalledBodiesLoad starts 600 publications to topic at the HTTP listener, and sends one byte of each body.
func stalledBodiesLoad(ctx context.Context, _ testing.TB, address, user, topic string) {
	_ = callHTTP(ctx, address, user, "GET", "/subjects", "") // so that the broker has verified the password
	credentials := base64.StdEncoding.EncodeToString([]byte(user + ":" + poolPassword))
	holdConnections(ctx, address, 600, time.Second, func(conn net.Conn) error {
		_, err := fmt.Fprintf(conn, "POST /topics/%s/messages HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n"+
			"Authorization: Basic %s\r\n\r\n{", topic, credentials)
		return err
	})
}

// silentConnectionsLoad opens connections to the HTTP listener, and sends nothing.
func silentConnectionsLoad(ctx context.Context, _ testing.TB, address string, connections int) {
	holdConnections(ctx, address, connections, 3*time.Second, func(net.Conn) error { return nil })
}

// repeatLoad calls add with ascending numbers, and pauses after each refusal.
func repeatLoad(ctx context.Context, t testing.TB, add func(i int) error) {
	var first sync.Once
	for i := 0; ctx.Err() == nil; i++ {
		if err := add(i); err != nil {
			first.Do(func() { t.Logf("first refusal, at number %d: %v", i, err) })
			target.Sleep(ctx, 500*time.Millisecond)
		}
	}
}

// groupsLoad commits 400 kB of offsets to one new group after another. Its topic needs 100 partitions.
func groupsLoad(ctx context.Context, t testing.TB, c *target.Cluster, user string) {
	admin := kadm.NewClient(c.Client(t, asUser(user)))
	var offsets kadm.Offsets
	for p := range int32(100) {
		offsets.Add(kadm.Offset{Topic: user, Partition: p, LeaderEpoch: -1, Metadata: strings.Repeat("m", 4000)})
	}
	repeatLoad(ctx, t, func(i int) error { return admin.CommitAllOffsets(ctx, fmt.Sprint(user, i), offsets) })
}

func initTransactionalID(ctx context.Context, client *kgo.Client, id string) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, 60_000
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return target.Expect(resp.ErrorCode == 0, "InitProducerID: error %d", resp.ErrorCode)
}

// transactionalIDsLoad creates transactional IDs of 30 kB.
func transactionalIDsLoad(ctx context.Context, t testing.TB, c *target.Cluster, user string) {
	client := c.Client(t, asUser(user))
	repeatLoad(ctx, t, func(i int) error { return initTransactionalID(ctx, client, fmt.Sprintf("%s%30000d", user, i)) })
}

// produceWithID writes a record to the first partitions of a topic, with a producer ID that the caller has made up.
func produceWithID(ctx context.Context, client *kgo.Client, topic string, partitions int32, number int) error {
	builder := record.NewBuilder()
	builder.ProducerID, builder.ProducerEpoch, builder.BaseSequence = 1_000_000+int64(number), 0, 0
	builder.Add(time.Now().UnixMilli(), nil, nil)
	batch := builder.Build()
	topics, err := kadm.NewClient(client).ListTopics(ctx, topic)
	if err != nil {
		return err
	}
	req, to := kmsg.NewPtrProduceRequest(), kmsg.ProduceRequestTopic{Topic: topic, TopicID: topics[topic].ID}
	for p := range partitions {
		to.Partitions = append(to.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	req.Acks, req.TimeoutMillis, req.Topics = -1, 30_000, []kmsg.ProduceRequestTopic{to}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	code := resp.Topics[0].Partitions[0].ErrorCode
	return target.Expect(code == 0, "Produce: error %d", code)
}

// producerIDsLoad writes to each of the 100 partitions of the user's topic with ever new producer IDs.
func producerIDsLoad(ctx context.Context, t testing.TB, c *target.Cluster, user string) {
	client := c.Client(t, asUser(user))
	repeatLoad(ctx, t, func(i int) error { return produceWithID(ctx, client, user, 100, i) })
}

// registerSchema registers a schema of about size bytes under a new subject.
func registerSchema(ctx context.Context, address, user string, number, size int) error {
	return callHTTP(ctx, address, user, "POST", fmt.Sprintf("/subjects/%s%d-value/versions", user, number),
		fmt.Sprintf(`{"schema":"{\"type\":\"fixed\",\"size\":1,\"name\":\"%s%d\",\"doc\":\"%s\"}"}`,
			user, number, strings.Repeat("d", size)))
}

// schemasLoad registers schemas of 120 kB. Few must fill the pool, because each can take seconds on a busy machine.
func schemasLoad(ctx context.Context, t testing.TB, address, user string) {
	repeatLoad(ctx, t, func(i int) error { return registerSchema(ctx, address, user, i, 120_000) })
}
