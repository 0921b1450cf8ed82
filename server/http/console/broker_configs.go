package console

import (
	"context"
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/http/gateway"
)

// describeBrokerConfigs returns the configs of the broker in the query, or of all. Brokers omit the values of secrets.
func describeBrokerConfigs(r *gateway.Request) (any, error) {
	if err := requireOnCluster(r, event.ACLDescribeConfigs, "see the configuration of its brokers"); err != nil {
		return nil, err
	}
	node, err := r.QueryInt("broker", admin.AllBrokers, 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	configs, err := admin.BrokerConfigs(ctx, r.Kafka(), int32(node))
	if len(configs) == 0 && err != nil {
		return nil, asRefusal(err)
	}
	result := map[string]any{"configs": configs}
	if err != nil {
		result["missing"] = admin.ErrorText(err)
	}
	return result, nil
}
