package main

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

// failingClient is an admin.Router that fails one request.
type failingClient struct {
	*kgo.Client
	failAt   int  // the index of that request
	withCode bool // the failure is an error code in the response, if that has one at its top level

	mu   sync.Mutex
	sent []string // the content of each request
}

// send passes req to a broker, unless it is the one that fails.
func (c *failingClient) send(ctx context.Context, to kmsg.Requestor, req kmsg.Request) (kmsg.Response, error) {
	req.SetVersion(req.MaxVersion()) // Older versions have no tagged fields, which tell some requests apart.
	c.mu.Lock()
	fails := len(c.sent) == c.failAt
	c.sent = append(c.sent, fmt.Sprintf("%s %x", kmsg.NameForKey(req.Key()), req.AppendTo(nil)))
	c.mu.Unlock()
	if !fails {
		return to.Request(ctx, req)
	}
	resp := req.ResponseKind()
	code := reflect.ValueOf(resp).Elem().FieldByName("ErrorCode")
	if !c.withCode || !code.IsValid() || req.Key() == kmsg.Metadata.Int16() { // The client handles Metadata's code.
		return nil, errors.New("injected failure")
	}
	code.SetInt(int64(kerr.UnknownServerError.Code))
	return resp, nil
}

// failure returns the request that has failed, or "" if there was none, and whether it was sent more than once.
func (c *failingClient) failure() (request string, isRepeated bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.sent) <= c.failAt {
		return "", false
	}
	request = c.sent[c.failAt]
	return request, slices.Contains(c.sent[:c.failAt], request) || slices.Contains(c.sent[c.failAt+1:], request)
}

func (c *failingClient) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.send(ctx, c.Client, req)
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
	return b.client.send(ctx, b.broker, req)
}

func (b failingBroker) RetriableRequest(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return b.Request(ctx, req)
}

// A failed request of the health check is either repeated, or keeps the result from looking healthy.
func TestCheckHealth_ReportsEveryFailedRequest(t *testing.T) {
	t.Parallel()
	address := startServer(t).Address
	for _, command := range [][]string{{"topic", "create", "orders"}, {"cluster", "status", "--wait", "1m"}} {
		if code, _, stderr := runCommand(append(command, "-b", address)...); code != cli.ExitOK {
			t.Fatalf("%v: exit %d, %s", command, code, stderr)
		}
	}
	cl, err := admin.NewClient(t.Context(), "test", kgo.SeedBrokers(address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	t.Run("no response", func(t *testing.T) { failEachRequest(t, cl, false) })
	t.Run("error code", func(t *testing.T) { failEachRequest(t, cl, true) })
}

func failEachRequest(t *testing.T, cl *kgo.Client, withCode bool) {
	for index := 0; ; index++ {
		failing := &failingClient{Client: cl, failAt: index, withCode: withCode}
		report, err := admin.CheckHealth(t.Context(), failing)
		isHealthy := err == nil && len(report.Findings) == 0 && !report.IsIncomplete()
		request, isRepeated := failing.failure()
		if request == "" {
			if err != nil {
				t.Errorf("without a failed request: %v", err)
			}
			return
		}
		if isHealthy && !isRepeated {
			t.Errorf("the cluster is reported as healthy, although request %d has failed: %s", index, request)
		}
	}
}
