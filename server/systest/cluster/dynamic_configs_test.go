package cluster

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const configWait = time.Minute

// servedConnections opens n connections from a loopback address, and returns how many the broker serves together.
func servedConnections(from, broker string, n int) (served int) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: configWait}
	request := kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.ApiVersionsRequest{}, 1)
	for range n {
		socket := target.Value(dialer.Dial("tcp", broker))
		defer socket.Close()
		socket.SetDeadline(time.Now().Add(configWait))
		socket.Write(request)
		if _, err := io.ReadFull(socket, make([]byte, 8)); err == nil {
			served++
		}
	}
	return served
}

// awaitProducerExpiry writes as a new producer to each partition of topic, and waits until all have forgotten it.
func awaitProducerExpiry(t *testing.T, c *target.Cluster, topic string) {
	t.Helper()
	ctx, admin := target.Deadline(t, configWait), c.Admin(t)
	producer := c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for partition := range int32(3) {
		target.Must(t, producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition}).FirstErr())
	}
	target.Eventually(t, configWait, func() error {
		described, err := admin.DescribeProducers(ctx, map[string]map[int32]struct{}{topic: {0: {}, 1: {}, 2: {}}})
		for _, p := range described.SortedPartitions() {
			err = errors.Join(err, p.Err, target.Expect(len(p.ActiveProducers) == 0, "not expired: %+v", p))
		}
		return errors.Join(err, target.Expect(len(described.SortedPartitions()) == 3, "got %+v", described))
	})
}

// Apache Kafka 4.4.0 accepts the same changes.
func TestDynamicConfigs_ApplyAndSurviveRestart(t *testing.T) {
	t.Parallel()
	c := target.Highwater(t, highwater, 3, "producer.id.expiration.check.interval.ms=100",
		"remote.storage.url=file://"+t.TempDir(), "remote.log.manager.task.interval.ms=100",
		"remote.log.manager.copy.max.bytes.per.second=1")
	c.CreateTopic(t, "orders", 3)
	c.CreateTopic(t, "tiered", 1, "remote.storage.enable=true", "segment.bytes=4096")
	writeTiered := func() (end int64) {
		producer := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
		r := &kgo.Record{}
		for range 10 {
			r = &kgo.Record{Topic: "tiered", Value: make([]byte, 3000)}
			target.Must(t, producer.ProduceSync(target.Deadline(t, configWait), r).FirstErr())
		}
		return r.Offset
	}
	writeTiered()
	c.Run(t, 0, "cluster config set max.connections.per.ip=20 max.connections.per.ip.overrides=127.0.0.3:25,"+
		"127.0.0.4:0,localhost:1000 producer.id.expiration.ms=500 remote.log.manager.copy.max.bytes.per.second=9999999")
	c.Run(t, 0, "cluster config set max.connections.per.ip=3 --broker 2")

	check := func() {
		t.Helper()
		for i, node := range c.Nodes {
			for from, want := range map[string]int{"127.0.0.2": []int{20, 3, 20}[i], "127.0.0.3": 25, "127.0.0.4": 0} {
				target.Eventually(t, configWait, func() error {
					got := servedConnections(from, node.Address, 30)
					return target.Expect(got == want, "broker %d serves %d from %s, want %d", i+1, got, from, want)
				})
			}
		}
		awaitProducerExpiry(t, c, "orders")
		sealed, admin := writeTiered(), c.Admin(t)
		target.Eventually(t, configWait, func() error {
			listed, err := admin.ListLatestRemoteOffsets(t.Context(), "tiered")
			last, _ := listed.Lookup("tiered", 0)
			return errors.Join(err, target.Expect(last.Offset == sealed-1, "uploaded %+v of %d", last, sealed))
		})
	}
	check()
	for _, node := range c.Nodes {
		node.Kill(t)
		node.Start(t)
	}
	check()

	c.Run(t, 0, "cluster config unset max.connections.per.ip --broker 2")
	target.Until(t, configWait, "the cluster's limit on broker 2", func() bool {
		return servedConnections("127.0.0.2", c.Nodes[1].Address, 30) == 20
	})
}

// Kafka's documentation rotates a certificate in this way (KIP-226).
func TestDynamicConfigs_ReplaceKeystore(t *testing.T) {
	t.Parallel()
	const key = "listener.name.ssl.ssl.keystore.location"
	old, next := target.NewCertificates(t, 1), target.NewCertificates(t, 1)
	c := target.Highwater(t, highwater, 1, append(old.Properties, "listeners=SSL://{address}")...)
	alter := func(trusted *target.Certificates, op kmsg.IncrementalAlterConfigOp, path string) {
		t.Helper()
		resp := target.Value((&kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1",
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Op: op, Value: &path}},
			}},
		}).RequestWith(target.Deadline(t, configWait), c.Client(t, kgo.DialTLSConfig(trusted.Client))))
		target.Must(t, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	}
	awaitSignedBy := func(authority *target.Certificates) {
		t.Helper()
		target.Eventually(t, configWait, func() error {
			socket, err := tls.Dial("tcp", c.Nodes[0].Address, authority.Client)
			if err != nil {
				return err
			}
			return socket.Close()
		})
	}
	alter(old, kmsg.IncrementalAlterConfigOpSet, filepath.Join(filepath.Dir(next.CA), "1.pem"))
	awaitSignedBy(next)
	c.Nodes[0].Kill(t)
	c.Nodes[0].Start(t)
	awaitSignedBy(next)

	alter(next, kmsg.IncrementalAlterConfigOpDelete, "")
	awaitSignedBy(old)
}

// Kafka's brokers also load the files before they accept the change, and answer INVALID_REQUEST (KIP-226).
func TestDynamicConfigs_RefuseUnusableTLSFiles(t *testing.T) {
	t.Parallel()
	const prefix = "listener.name.ssl.ssl."
	own, other := target.NewCertificates(t, 2), target.NewCertificates(t, 1)
	c := target.Highwater(t, highwater, 2, append(own.Properties, "listeners=PLAINTEXT://{address},SSL://127.0.0.1:0",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT")...)
	keystore, pipe := filepath.Join(filepath.Dir(other.CA), "1.pem"), filepath.Join(t.TempDir(), "pipe")
	target.Must(t, syscall.Mkfifo(pipe, 0o600))
	for change, want := range map[string]string{
		"keystore.location=/missing.pem": "no such file",
		"keystore.location=" + other.CA:  "Both must be PEM",
		"keystore.location=" + pipe:      "not a regular file",
		"key.location=" + keystore:       "does not match",
		"truststore.location=/etc/hosts": "no PEM certificate",
	} {
		for _, node := range []string{"1", "2"} {
			c.Run(t, 1, "cluster config set "+prefix+change+" --broker "+node, want, "INVALID_REQUEST")
		}
	}

	// The other resources of the request still change, and the results keep their order.
	c.CreateTopic(t, "orders", 1)
	resource := func(kind kmsg.ConfigResourceType, name, key, value string) kmsg.AlterConfigsRequestResource {
		return kmsg.AlterConfigsRequestResource{
			ResourceType: kind, ResourceName: name,
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}
	}
	resp := target.Value((&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{
		resource(kmsg.ConfigResourceTypeTopic, "absent", "retention.ms", "1"),
		resource(kmsg.ConfigResourceTypeBroker, "1", prefix+"keystore.location", "/missing.pem"),
		resource(kmsg.ConfigResourceTypeTopic, "orders", "retention.ms", "1"),
	}}).RequestWith(target.Deadline(t, configWait), c.Client(t).Broker(1)))
	for i, want := range []error{kerr.UnknownTopicOrPartition, kerr.InvalidRequest, nil} {
		if err := kerr.ErrorForCode(resp.Resources[i].ErrorCode); !errors.Is(err, want) {
			t.Errorf("resource %d: got %v, want %v", i, err, want)
		}
	}
	c.Run(t, 0, "cluster config set "+prefix+"keystore.location="+keystore+" --broker 1")
}

// Apache Kafka 4.4.0 rejects timestamps in nanoseconds by default. A topic that accepts them keeps few segments.
func TestTimestamps_InNanoseconds(t *testing.T) {
	t.Parallel()
	c := target.Highwater(t, highwater, 1)
	c.CreateTopic(t, "default", 1)
	c.CreateTopic(t, "unlimited", 1, "message.timestamp.after.max.ms=9223372036854775807")
	client := c.Client(t)
	write := func(topic string, second int64) error {
		w := record.NewBuilder()
		w.Add(time.Now().UnixNano()+second*1e9, nil, []byte("value"))
		id := target.Value(c.Admin(t).ListTopics(t.Context(), topic))[topic].ID
		resp := target.Value((&kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
			Topic: topic, TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: w.Build()}},
		}}}).RequestWith(t.Context(), client.Broker(1)))
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
	if err := write("default", 0); !errors.Is(err, kerr.InvalidTimestamp) {
		t.Errorf("got %v, want INVALID_TIMESTAMP", err)
	}
	for second := range int64(50) {
		target.Must(t, write("unlimited", second))
	}
	c.Brokers[0].Stop(t)
	segments := target.Value(filepath.Glob(filepath.Join(c.Nodes[0].Data, "shard-*/topics/*/*.log")))
	if len(segments) < 2 || len(segments) > 10 {
		t.Errorf("got %d segments, want 2 to 10: %v", len(segments), segments)
	}
}
