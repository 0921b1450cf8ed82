package interop

import (
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/kafka"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// runningClient is a client library in one role, with its default settings and auto.offset.reset=earliest.
//
// The producers, "idempotent" and "transactional", write unique values to the topic "out". After an error the latter is
// initialized again. The consumers read the topic "in": "classic" and "consumer" with that group protocol, and
// "assigned" without a group. Each prints "ROLE VALUE" for a record that is acknowledged or received, and
// "ROLE error TEXT" for an error that the application sees.
type runningClient struct {
	library, role string
	output        string // a path
	skip          int    // the bytes of the output that earlier steps have judged
}

func (c *runningClient) String() string { return c.library + " " + c.role }

func (c *runningClient) produces() bool { return c.role == "idempotent" || c.role == "transactional" }

func (c *runningClient) inGroup() bool { return c.role == "classic" || c.role == "consumer" }

// results returns what the client has printed after the first skip bytes.
func (c *runningClient) results(e *env, skip int) (values, errs []string) {
	for line := range strings.Lines(e.read(c.output)[skip:]) {
		text, own := strings.CutPrefix(line, c.role+" ")
		text, whole := strings.CutSuffix(text, "\n")
		switch {
		case !own || !whole:
		case strings.HasPrefix(text, "error "):
			errs = append(errs, text)
		default:
			values = append(values, text)
		}
	}
	return values, errs
}

func startRunningClients(e *env, address string) (clients []*runningClient) {
	all := []string{"idempotent", "classic", "assigned", "consumer", "transactional"}
	add := func(library, output string, roles []string) {
		for _, role := range roles {
			clients = append(clients, &runningClient{library: library, role: role, output: output})
		}
	}
	addPython := func(library string, roles []string) {
		args := append([]string{"testdata/python/cutover.py", library, address}, roles...)
		add(library, e.start(python(e, args...)).stdout, roles)
	}
	add("java", e.start(kafka.Source(e, "testdata/Cutover.java", address)).stdout, all)
	addPython("confluent-kafka", all)
	addPython("kafka-python", all[:3])
	addPython("aiokafka", all[:3])

	output := target.Value(os.Create(e.write()))
	var running sync.WaitGroup
	e.Cleanup(func() {
		running.Wait()
		output.Close()
	})
	add("franz-go", output.Name(), all)
	for _, c := range clients[len(clients)-len(all):] {
		run := consumeWithFranzGo
		if c.produces() {
			run = produceWithFranzGo
		}
		running.Go(func() { run(e, c.role, output, kgo.SeedBrokers(address), kgo.WithContext(e.Context())) })
	}
	return clients
}

func produceWithFranzGo(e *env, role string, output io.Writer, opts ...kgo.Opt) {
	ctx, transactional := e.Context(), role == "transactional"
	if transactional {
		opts = append(opts, kgo.TransactionalID("franz-go"), kgo.TransactionTimeout(10*time.Second))
	}
	client := target.Value(kgo.NewClient(opts...))
	for i := 0; target.Sleep(ctx, 200*time.Millisecond); i++ {
		value := fmt.Sprintf("franz-go-%s-%d", role, i)
		var err error
		if transactional {
			err = client.BeginTransaction()
		}
		if err == nil {
			err = client.ProduceSync(ctx, &kgo.Record{Topic: "out", Value: []byte(value)}).FirstErr()
		}
		if err == nil && transactional {
			err = client.EndTransaction(ctx, kgo.TryCommit)
		}
		if err == nil {
			fmt.Fprintln(output, role, value)
			continue
		}
		fmt.Fprintln(output, role, "error", err)
		if transactional {
			client.Close()
			client = target.Value(kgo.NewClient(opts...))
		}
	}
	client.Close()
}

func consumeWithFranzGo(e *env, role string, output io.Writer, opts ...kgo.Opt) {
	if role != "assigned" {
		opts = append(opts, kgo.ConsumerGroup("franz-go-"+role))
	}
	if role == "consumer" {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	client := target.Value(kgo.NewClient(append(opts, kgo.ConsumeTopics("in"))...))
	defer client.Close()
	for target.Sleep(e.Context(), 100*time.Millisecond) {
		fetches := client.PollFetches(e.Context())
		fetches.EachError(func(_ string, _ int32, err error) { fmt.Fprintln(output, role, "error", err) })
		fetches.EachRecord(func(r *kgo.Record) { fmt.Fprintln(output, role, string(r.Value)) })
	}
}

// movingAddress is a TCP proxy whose destination can change.
type movingAddress struct {
	address string

	mu          sync.Mutex
	destination string // "" closes new connections
	conns       []net.Conn
}

func newMovingAddress(t *testing.T) *movingAddress {
	listener := target.Value(net.Listen("tcp", "127.0.0.1:0"))
	a := &movingAddress{address: listener.Addr().String()}
	t.Cleanup(func() {
		listener.Close()
		a.moveTo("")
	})
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			a.forward(client)
		}
	}()
	return a
}

func (a *movingAddress) forward(client net.Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	server, err := net.Dial("tcp", a.destination)
	if err != nil {
		client.Close()
		return
	}
	a.conns = append(a.conns, client, server)
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // Any error ends the connection.
		to.Close()
	}
	go pipe(client, server)
	go pipe(server, client)
}

// moveTo closes all connections, and sends later ones to destination.
func (a *movingAddress) moveTo(destination string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range a.conns {
		c.Close()
	}
	a.conns = nil
	a.destination = destination
}
