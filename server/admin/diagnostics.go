package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/diagnostics"
)

// Diagnose sends q to one broker, and returns the content of the result. The window of q must be shorter than the
// client's request timeout. The errors are those of Call.
func Diagnose(ctx context.Context, broker kmsg.Requestor, q event.Diagnostic) ([]byte, error) {
	reply, err := Call[*event.DiagnosticReply](ctx, broker, q)
	if err != nil {
		return nil, err
	}
	return diagnostics.Decompress(reply.Content)
}

// DiagnoseAt is Diagnose on a new connection to address, which needs no metadata from the cluster. opts give the
// client's security settings. The broker has timeout to respond, besides the window of q.
func DiagnoseAt(
	ctx context.Context, opts []kgo.Opt, address string, timeout time.Duration, q event.Diagnostic,
) ([]byte, error) {
	const longest = 15 * time.Minute // the most that franz-go accepts; limited is the real limit
	limited, cancel := context.WithTimeout(ctx, timeout+diagnostics.Window(q))
	defer cancel()
	cl, err := kgo.NewClient(append(slices.Clone(opts), kgo.WithContext(limited), kgo.SeedBrokers(address),
		kgo.RequestTimeoutOverhead(longest), kgo.DisableClientMetrics())...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	content, err := Diagnose(limited, cl.SeedBrokers()[0], q)
	if err != nil && limited.Err() != nil {
		return nil, cmp.Or(ctx.Err(), fmt.Errorf("%w within %s", ErrNoResponse, timeout))
	}
	return content, err
}

// ErrNoResponse is wrapped by the error of DiagnoseAt for a broker that is too slow.
var ErrNoResponse = errors.New("no response")

// DiagnoseThrough is DiagnoseAt for the broker that dial connects to.
func DiagnoseThrough(
	ctx context.Context, q *diagnostics.Query,
	dial func(ctx context.Context, network, address string) (net.Conn, error),
) ([]byte, error) {
	const timeout = 10 * time.Second
	return DiagnoseAt(ctx, []kgo.Opt{kgo.Dialer(dial), kgo.ClientID("highwater")}, "peer.invalid:9092", timeout, q)
}

// ListBrokers returns the registered brokers in the order of their IDs, as one broker knows them. It sets only Node,
// Address, Rack and Fenced.
func ListBrokers(ctx context.Context, from kmsg.Requestor) ([]Broker, error) {
	resp, err := listBrokers(ctx, from)
	if err != nil {
		return nil, err
	}
	var brokers []Broker
	for _, b := range resp.Brokers {
		brokers = append(brokers, Broker{
			Node: b.NodeID, Address: net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), Rack: message(b.Rack),
			Fenced: b.IsFenced,
		})
	}
	slices.SortFunc(brokers, func(a, b Broker) int { return cmp.Compare(a.Node, b.Node) })
	return brokers, nil
}

// BrokerClients lists the clients of one broker, or says why they are unknown.
type BrokerClients struct {
	Node   int32  `json:"node"`
	Fenced bool   `json:"fenced"`
	Error  string `json:"error,omitempty"`
	diagnostics.Clients
}

// ListClients measures the clients of all brokers at once, over the window of q. opts and timeout are as in
// DiagnoseAt. A broker that fails is reported in the result. A missing permission is an error.
func ListClients(
	ctx context.Context, opts []kgo.Opt, brokers []Broker, timeout time.Duration, q *diagnostics.Query,
) ([]BrokerClients, error) {
	list, errs := make([]BrokerClients, len(brokers)), make([]error, len(brokers))
	var queries sync.WaitGroup
	for i, b := range brokers {
		list[i] = BrokerClients{Node: b.Node, Fenced: b.Fenced}
		list[i].Clients.Clients = []diagnostics.Client{}
		limit := timeout
		if b.Fenced {
			limit = min(timeout, fencedProbeTimeout) // it is probably down, but may still have clients
		}
		queries.Go(func() {
			content, err := DiagnoseAt(ctx, opts, b.Address, limit, q)
			if err == nil {
				err = json.Unmarshal(content, &list[i].Clients)
			}
			errs[i] = err
		})
	}
	queries.Wait()
	for i, err := range errs {
		if errors.Is(err, kerr.ClusterAuthorizationFailed) && !brokers[i].Fenced {
			return nil, err
		}
		if err != nil {
			list[i].Error = ErrorText(err)
		}
	}
	return list, ctx.Err()
}
