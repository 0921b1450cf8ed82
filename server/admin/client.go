package admin

import (
	"cmp"
	"context"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Client sends requests to a cluster. It is either a *kgo.Client or a Router.
type Client interface {
	kmsg.Requestor
	RequestSharded(ctx context.Context, req kmsg.Request) []kgo.ResponseShard
	ForceMetadataRefresh()
}

// Router is a Client that is not franz-go's, such as the simulator's.
type Router interface {
	Client
	// To returns the broker with the given ID, even if it is fenced, or the first bootstrap address for Bootstrap.
	To(node int32) BrokerClient
}

// BrokerClient sends requests to one broker, as a *kgo.Broker does.
type BrokerClient interface {
	kmsg.Requestor
	RetriableRequest(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
}

// Bootstrap stands for the broker at a client's first bootstrap address.
const Bootstrap = math.MinInt32

// To returns the broker of cl with the given ID, which may be Bootstrap.
func To[ID ~int32](cl Client, node ID) BrokerClient {
	if r, ok := cl.(Router); ok {
		return r.To(int32(node))
	}
	if node == Bootstrap {
		return cl.(*kgo.Client).SeedBrokers()[0]
	}
	return cl.(*kgo.Client).Broker(int(node))
}

// Kadm returns franz-go's administration client. cl must not be a Router, so the simulator cannot run the caller.
func Kadm(cl Client) *kadm.Client { return kadm.NewClient(cl.(*kgo.Client)) }

// RunningBrokers returns the IDs of the brokers that are not fenced, in order.
func RunningBrokers(ctx context.Context, cl kmsg.Requestor) (ids []int32, err error) {
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, b := range resp.Brokers {
		ids = append(ids, b.NodeID)
	}
	slices.Sort(ids)
	return ids, nil
}

// NewClient returns a Kafka client with the options that all built-in clients share, followed by opts. The client
// follows a coordinator to another broker, and sends no client metrics. Its requests fail once ctx is done, which a
// request's own context does not ensure while a new connection waits for its first response. The caller must close it.
func NewClient(ctx context.Context, clientID string, opts ...kgo.Opt) (*kgo.Client, error) {
	shared := []kgo.Opt{
		kgo.WithContext(ctx), kgo.ClientID(clientID), kgo.DisableClientMetrics(), kgo.WithHooks(new(failoverHook)),
	}
	return kgo.NewClient(append(shared, opts...)...)
}

// IsUnknownRequest reports whether a broker's release lacks the API of a request. franz-go has no type for the error.
func IsUnknownRequest(err error) bool {
	return err != nil && strings.Contains(err.Error(), "is too old")
}

// HasLeft reports whether the broker of a failed request is no longer in the list of brokers. A request to all brokers
// must then be repeated, because the others have taken over its partitions.
func HasLeft(broker kgo.BrokerMetadata) bool { return broker.NodeID == -1 }

// failoverHook reloads the list of brokers when one of them fails. franz-go keeps sending OffsetFetch, DescribeGroups
// and similar requests to a failed coordinator until it leaves that list;
// see docs/findings/franz-go-stale-coordinator.sh.
type failoverHook struct{ client *kgo.Client }

// OnNewClient implements kgo.HookNewClient. It ignores the clients that are built from the first one's options.
func (h *failoverHook) OnNewClient(cl *kgo.Client) {
	h.client = cmp.Or(h.client, cl)
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (h *failoverHook) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if isSeed := broker.NodeID < 0; err != nil && !isSeed {
		h.client.ForceMetadataRefresh()
	}
}

// OnBrokerRead implements kgo.HookBrokerRead. Without it, a coordinator that hangs would be noticed only after a second
// timeout, that of the next connection.
func (h *failoverHook) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	switch kmsg.Key(key) {
	case kmsg.OffsetFetch, kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe, kmsg.ShareGroupDescribe,
		kmsg.StreamsGroupDescribe, kmsg.DescribeShareGroupOffsets, kmsg.DeleteGroups, kmsg.DescribeTransactions:
		if err != nil {
			h.client.ForceMetadataRefresh()
		}
	default:
	}
}
