package availability

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// hangTimeout limits each wait during a hang, which lasts until the test ends.
const hangTimeout = 90 * time.Second

// hangProduce writes one record to each partition of a topic.
func hangProduce(t *testing.T, c *target.Cluster, topic string, partitions int32) {
	t.Helper()
	client := c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(time.Second/4))
	var records []*kgo.Record
	for p := range partitions {
		records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: []byte("value")})
	}
	result := make(chan error, 1)
	go func() { result <- client.ProduceSync(t.Context(), records...).FirstErr() }()
	select {
	case err := <-result:
		target.Must(t, err)
	case <-time.After(hangTimeout): // an idempotent client ignores its context once it has sent a record
		t.Fatalf("no acknowledgement from %s within %s", topic, hangTimeout)
	}
}

// hangAwaitStatus waits until `cluster status` exits with code and prints texts.
func hangAwaitStatus(t *testing.T, c *target.Cluster, code int, texts ...string) {
	t.Helper()
	target.Eventually(t, hangTimeout, func() error {
		time.Sleep(time.Second / 2)
		_, err := c.Try(t, code, "cluster status", texts...)
		return err
	})
}

// hangSignal signals b, and waits until it prints text. The kernel delays the exit of a process with a hung thread.
func hangSignal(t *testing.T, b *process.Broker, signal syscall.Signal, text string) {
	t.Helper()
	target.Must(t, syscall.Kill(b.PID(), signal))
	target.Until(t, hangTimeout, text, func() bool { return strings.Contains(b.Output(), text) })
}

// hangListener returns the address of a server whose kernel accepts connections, and that never responds.
func hangListener(t *testing.T) string {
	l := target.Value(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}

func hangStartTiered(t *testing.T, properties ...string) *target.Cluster {
	c := target.Highwater(t, highwater, 1, append(properties, "remote.log.manager.task.interval.ms=200")...)
	c.CreateTopic(t, "tiered", 1, "remote.storage.enable=true", "local.retention.ms=100")
	hangProduce(t, c, "tiered", 1)
	return c
}

func TestHungDirectoryStore(t *testing.T) {
	t.Parallel()
	disk := device.New(t, "ext4")
	c := hangStartTiered(t, "remote.storage.url=file://"+disk.Dir)
	target.Until(t, hangTimeout, "the owner of the store", func() bool {
		_, err := os.Stat(filepath.Join(disk.Dir, "cluster"))
		return err == nil
	})
	disk.SetDelay(t, device.Hang)
	hangProduce(t, c, "tiered", 1)
	hangAwaitStatus(t, c, 10, "remote-storage-failing", "no response")
	hangProduce(t, c, "tiered", 1)
	hangSignal(t, c.Brokers[0], syscall.SIGTERM, "msg=stopped")
}

func TestHungS3Server(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "waits for the timeouts of the S3 client")
	t.Parallel()
	c := hangStartTiered(t, "remote.storage.url=s3://bucket/prefix", "remote.storage.s3.region=us-east-1",
		"remote.storage.s3.endpoint=http://"+hangListener(t))
	hangAwaitStatus(t, c, 10, "remote-storage-failing", "no response")
	hangProduce(t, c, "tiered", 1)
	hangSignal(t, c.Brokers[0], syscall.SIGTERM, "msg=stopped")
}

// One of a broker's two disks hangs. Its partitions get other leaders, and the other disk keeps serving.
func TestHungDisk(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "waits until a disk counts as stalled, and then for the shutdown")
	t.Parallel()
	for hung, name := range []string{"with the metadata log", "with a shard only"} {
		t.Run(name, func(t *testing.T) {
			disk, data, own := device.New(t, "ext4"), process.DataDirs(t, 3), process.DataDirs(t, 2)
			own[hung] = filepath.Join(disk.Dir, "data")
			data[0] = strings.Join(own, ",")
			c := target.Start(t, highwater, target.Options{
				Data: data, Args: []string{"--shards", "2"},
				Properties: []string{"journal.bytes=67108864", "log.reserve.bytes=0"},
			})
			c.CreateTopic(t, "replicated", 6)
			c.Run(t, 0, "topic create single --partitions 2 --replication-factor 1")
			c.Run(t, 0, "cluster reassign single=1 --wait 1m")
			hangProduce(t, c, "replicated", 6)
			hangProduce(t, c, "single", 2)
			hangAwaitStatus(t, c, 0)

			disk.SetDelay(t, device.Hang)
			began := time.Now()
			hangProduce(t, c, "replicated", 6)
			t.Logf("writes resumed after %s", time.Since(began))
			hangAwaitStatus(t, c, 10, "disk-stalled", "broker 1, "+own[hung])
			hangProduce(t, c, "replicated", 6)

			// Broker 1 has the only replicas of two partitions, one on each disk.
			results := make(chan error, 2)
			for p := range int32(2) {
				c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner())).Produce(t.Context(),
					&kgo.Record{Topic: "single", Partition: p}, func(_ *kgo.Record, err error) { results <- err })
			}
			select {
			case err := <-results:
				target.Must(t, err)
			case <-time.After(hangTimeout):
				t.Fatal("the other disk accepts no writes")
			}

			began = time.Now()
			hangSignal(t, c.Brokers[0], syscall.SIGTERM, "the data directories were not closed")
			t.Logf("stopped after %s", time.Since(began))
			disk.SetDelay(t, 0)
			c.Brokers[0].EnsureKilled()
			c.Brokers[0].Start(t)
			hangAwaitStatus(t, c, 0)
		})
	}
}

// The broker's standard error is a pipe that is full from the start.
func TestBlockedLogOutput(t *testing.T) {
	t.Parallel()
	pipe, wrapper := filepath.Join(t.TempDir(), "pipe"), filepath.Join(t.TempDir(), "wrapper")
	target.Must(t, syscall.Mkfifo(pipe, 0o600))
	fd := target.Value(syscall.Open(pipe, syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0))
	t.Cleanup(func() { _ = syscall.Close(fd) })
	for err := error(nil); err == nil; {
		_, err = syscall.Write(fd, make([]byte, 4096))
	}
	script := fmt.Sprintf("#!/bin/sh\nexec '%s' \"$@\" 2>'%s'\n", highwater, pipe)
	syscall.ForkLock.RLock() // a child that inherits the open script would make it busy
	err := os.WriteFile(wrapper, []byte(script), 0o700)
	syscall.ForkLock.RUnlock()
	target.Must(t, err)
	c := target.Highwater(t, wrapper, 1)
	c.Binary = highwater
	c.CreateTopic(t, "events", 1)
	hangProduce(t, c, "events", 1)
	hangAwaitStatus(t, c, 10, "log-output-blocked")
	target.Must(t, syscall.Kill(c.Brokers[0].PID(), syscall.SIGTERM))
	target.Until(t, hangTimeout, "the exit", c.Brokers[0].Exited)
}

// SIGHUP reloads the certificate. Then its file hangs, and so does the identity provider.
func TestReloadAndHungCredentialSources(t *testing.T) {
	t.Parallel()
	certificates, secure := target.NewCertificates(t, 1), process.FreeAddress(t)
	c := target.Highwater(t, highwater, 1, append(certificates.Properties,
		"listeners=PLAINTEXT://{address},SASL_SSL://"+secure, "sasl.enabled.mechanisms=OAUTHBEARER",
		"sasl.oauthbearer.jwks.endpoint.url=http://"+hangListener(t), "sasl.oauthbearer.expected.issuer=issuer",
		"sasl.oauthbearer.expected.audience=kafka")...)
	b, keystore := c.Brokers[0], filepath.Join(filepath.Dir(certificates.CA), "1.pem")
	next := target.NewCertificates(t, 1)
	target.Must(t, os.Rename(filepath.Join(filepath.Dir(next.CA), "1.pem"), keystore))
	hangSignal(t, b, syscall.SIGHUP, `msg="reloaded TLS files" listeners=1 failed=0`)

	target.Must(t, os.Remove(keystore))
	target.Must(t, syscall.Mkfifo(keystore, 0o600)) // opening it blocks
	target.Within(t, hangTimeout, func(ctx context.Context) error {
		socket, err := (&tls.Dialer{Config: next.Client}).DialContext(ctx, "tcp", secure)
		if err != nil {
			return err
		}
		return socket.Close()
	})
	token := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"RS256"}`)) + ".e30.AAAA"
	client := c.Client(t, kgo.SeedBrokers(secure), kgo.DialTLSConfig(next.Client),
		kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
	if client.Ping(target.Deadline(t, hangTimeout)) == nil {
		t.Error("a token was accepted without keys")
	}
	hangAwaitStatus(t, c, 10, "certificate-reload-failing", "signing-keys-failing")
	hangSignal(t, b, syscall.SIGTERM, "msg=stopped")
}
