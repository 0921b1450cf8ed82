package admin

import (
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// FollowFailovers returns an option for one client, which then reloads the list of brokers when it cannot connect to
// one. Otherwise franz-go keeps sending OffsetFetch, DescribeGroups and similar requests to a failed coordinator; see
// findings/franz-go-stale-coordinator.sh.
func FollowFailovers() kgo.Opt { return kgo.WithHooks(new(failoverHook)) }

// HasLeft reports whether the broker of a failed request is no longer in the list of brokers. A request to all brokers
// must then be repeated, because the others have taken over its partitions.
func HasLeft(broker kgo.BrokerMetadata) bool { return broker.NodeID == -1 }

type failoverHook struct{ client *kgo.Client }

// OnNewClient implements kgo.HookNewClient.
func (h *failoverHook) OnNewClient(cl *kgo.Client) { h.client = cl }

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (h *failoverHook) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if isSeed := broker.NodeID < 0; err != nil && !isSeed {
		h.client.ForceMetadataRefresh()
	}
}
