package main

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

var errInjected = errors.New("injected failure")

// failingClient is an admin.Router that fails one request, counted from 1.
type failingClient struct {
	*kgo.Client
	number int32
	sent   atomic.Int32
}

func (c *failingClient) failsNext() bool { return c.sent.Add(1) == c.number }

func (c *failingClient) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if c.failsNext() {
		return nil, errInjected
	}
	return c.Client.Request(ctx, req)
}

func (c *failingClient) To(node int32) admin.BrokerClient {
	if node < 0 {
		node = admin.Bootstrap
	}
	return failingBroker{c, admin.To(c.Client, node)}
}

type failingBroker struct {
	client *failingClient
	broker admin.BrokerClient
}

func (b failingBroker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if b.client.failsNext() {
		return nil, errInjected
	}
	return b.broker.Request(ctx, req)
}

func (b failingBroker) RetriableRequest(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return b.Request(ctx, req)
}

// Whichever request of the health check fails, the result must not look like that of a healthy cluster.
func TestCheckHealth_ReportsEveryFailedRequest(t *testing.T) {
	t.Parallel()
	address := startServer(t).Address
	if code, _, stderr := runCommand("topic", "create", "orders", "-b", address); code != cli.ExitOK {
		t.Fatalf("topic create: exit %d, %s", code, stderr)
	}
	cl, err := admin.NewClient(t.Context(), "test", kgo.SeedBrokers(address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for number := int32(1); ; number++ {
		failing := &failingClient{Client: cl, number: number}
		report, err := admin.CheckHealth(t.Context(), failing)
		isHealthy := err == nil && len(report.Findings) == 0 && !report.IsIncomplete()
		if failing.sent.Load() < number {
			if !isHealthy {
				t.Errorf("without a failure: got %+v and error %v, want a healthy cluster", report, err)
			}
			return
		}
		if isHealthy {
			t.Errorf("request %d of %d has failed, but the cluster is reported as healthy", number, failing.sent.Load())
		}
	}
}
