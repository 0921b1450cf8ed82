package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/config"
)

// AllBrokers stands for the whole cluster where a node ID is expected.
const AllBrokers = -1

// The sources of a config's value, in order of precedence.
const (
	SourceTopic   = "topic"   // set for one topic
	SourceBroker  = "broker"  // set dynamically for one broker
	SourceCluster = "cluster" // set dynamically for all brokers
	SourceStartup = "startup" // the broker's file, environment or flags
	SourceDefault = "default"
)

// SourceOf returns the Source constant for a source in a DescribeConfigs response.
func SourceOf(source kmsg.ConfigSource) string {
	switch source {
	case kmsg.ConfigSourceDynamicTopicConfig:
		return SourceTopic
	case kmsg.ConfigSourceDynamicBrokerConfig:
		return SourceBroker
	case kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		return SourceCluster
	case kmsg.ConfigSourceStaticBrokerConfig:
		return SourceStartup
	default:
		return SourceDefault
	}
}

// ConfigValue is a value of a broker config, and where it comes from. Value is nil if it is secret.
type ConfigValue struct {
	Key    string  `json:"key"`
	Value  *string `json:"value"`
	Source string  `json:"source"`
}

// BrokerConfig is the value of a config that is in effect on some brokers.
type BrokerConfig struct {
	ConfigValue
	Dynamic bool    `json:"dynamic"` // it can be changed without a restart
	Secret  bool    `json:"secret"`
	Brokers []int32 `json:"brokers"`
	// Overrides are the values with a lower precedence, highest first. Their keys may differ, as in their unit.
	Overrides []ConfigValue `json:"overrides"`
}

// BrokerConfigs returns the configs of one broker or of AllBrokers, sorted by key. Brokers that agree on a config share
// an entry. No keys select all. If only some brokers respond, it returns their configs and an error.
func BrokerConfigs(ctx context.Context, cl Client, node int32, keys ...string) ([]BrokerConfig, error) {
	brokers, err := selectBrokers(ctx, cl, node)
	if err != nil {
		return nil, err
	}
	described, failures := make([][]BrokerConfig, len(brokers)), make([]error, len(brokers))
	requests := process.NewGroup(ctx)
	for i, b := range brokers {
		if b.IsFenced {
			failures[i] = fmt.Errorf("broker %d is fenced, so its configuration is unknown", b.NodeID)
			continue
		}
		requests.Go(func() { described[i], failures[i] = describeBroker(ctx, To(cl, b.NodeID), b.NodeID) })
	}
	requests.Wait()

	all := slices.Concat(described...)
	if err := checkKeys(all, keys); err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(c BrokerConfig) bool { return len(keys) > 0 && !slices.Contains(keys, c.Key) })
	return mergeBrokers(all), errors.Join(failures...)
}

func selectBrokers(ctx context.Context, cl Client, node int32) ([]kmsg.DescribeClusterResponseBroker, error) {
	cluster, err := listBrokers(ctx, cl)
	if err != nil {
		return nil, err
	}
	brokers := slices.DeleteFunc(cluster.Brokers, func(b kmsg.DescribeClusterResponseBroker) bool {
		return node != AllBrokers && b.NodeID != node
	})
	if len(brokers) == 0 {
		return nil, fmt.Errorf("broker %d is not registered: see highwater cluster describe", node)
	}
	return brokers, nil
}

// checkKeys rejects a key that no broker has described, unless none has responded.
func checkKeys(described []BrokerConfig, keys []string) error {
	var known []string
	for _, c := range described {
		known = append(known, c.Key)
	}
	for _, key := range keys {
		if len(known) > 0 && !slices.Contains(known, key) {
			return fmt.Errorf("%w: the brokers have no config %q%s", ErrInvalidArgument, key,
				config.DidYouMean(key, known))
		}
	}
	return nil
}

// mergeBrokers sorts configs, and merges those that differ only in their brokers.
func mergeBrokers(configs []BrokerConfig) []BrokerConfig {
	slices.SortFunc(configs, func(a, b BrokerConfig) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), slices.Compare(a.Brokers, b.Brokers))
	})
	merged := []BrokerConfig{}
	for _, c := range configs {
		i := slices.IndexFunc(merged, func(m BrokerConfig) bool {
			m.Brokers = c.Brokers
			return m.Key == c.Key && reflect.DeepEqual(m, c)
		})
		if i < 0 {
			merged = append(merged, c)
		} else {
			merged[i].Brokers = append(merged[i].Brokers, c.Brokers...)
		}
	}
	return merged
}

func resourceName(node int32) string {
	if node == AllBrokers {
		return ""
	}
	return strconv.Itoa(int(node))
}

// describeBroker returns the configs of a broker.
func describeBroker(ctx context.Context, broker BrokerClient, node int32) (configs []BrokerConfig, _ error) {
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: resourceName(node)},
	}}
	resp, err := broker.RetriableRequest(ctx, req) // a busy broker may be slow to accept the connection
	if err != nil {
		return nil, fmt.Errorf("describe the configuration of broker %d: %w", node, err)
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if err := ResponseError(r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, err
		}
		for i := range r.Configs {
			configs = append(configs, newBrokerConfig(&r.Configs[i], node))
		}
	}
	return configs, nil
}

func newBrokerConfig(from *kmsg.DescribeConfigsResponseResourceConfig, node int32) BrokerConfig {
	value := func(key string, text *string, source kmsg.ConfigSource) ConfigValue {
		v := ConfigValue{Key: key, Value: cmp.Or(text, new("")), Source: SourceOf(source)}
		if from.IsSensitive {
			v.Value = nil
		}
		return v
	}
	c := BrokerConfig{
		ConfigValue: value(from.Name, from.Value, from.Source), Dynamic: !from.ReadOnly, Secret: from.IsSensitive,
		Brokers: []int32{node}, Overrides: []ConfigValue{},
	}
	for _, s := range from.ConfigSynonyms[min(1, len(from.ConfigSynonyms)):] { // the first is in effect
		c.Overrides = append(c.Overrides, value(s.Name, s.Value, s.Source))
	}
	return c
}

// ConfigChange sets a dynamic broker config or, if Value is nil, removes it.
type ConfigChange struct {
	Key   string  `json:"key"`
	Value *string `json:"value"`
	// Before has the values that were in effect. It omits the brokers that did not respond.
	Before []BrokerConfig `json:"before"`
}

// AlterBrokerConfigs applies all changes or none, to one broker or to AllBrokers, and fills in their Before. That
// broker need not be running.
func AlterBrokerConfigs(
	ctx context.Context, cl Client, node int32, changes []ConfigChange, validateOnly bool,
) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: resourceName(node),
	}
	for _, c := range changes {
		op := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: c.Key, Value: c.Value}
		if c.Value == nil {
			op.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, op)
	}
	req := &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}, ValidateOnly: true,
	}
	anyBroker := To[int32](cl, Bootstrap) // The client's routing would insist on the broker that req names.
	if err := alterConfigsOn(ctx, anyBroker, req); err != nil {
		return err
	}

	limit := configReadTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, deadline.Sub(process.Now(ctx))/2) // the change itself needs the rest
	}
	reading, cancel := process.WithTimeout(ctx, limit)
	defer cancel()
	before, _ := BrokerConfigs(reading, cl, node) // a broker that is down must not prevent the change
	for i := range changes {
		other := func(c BrokerConfig) bool { return c.Key != changes[i].Key }
		changes[i].Before = slices.DeleteFunc(append([]BrokerConfig{}, before...), other)
	}
	namesFile := func(c ConfigChange) bool { return metadata.IsTLSFileConfig(c.Key) }
	if len(before) > 0 && slices.ContainsFunc(changes, namesFile) { // Only that broker can check its files.
		if err := alterConfigsOn(ctx, To(cl, node), req); err != nil {
			return err
		}
	}
	if validateOnly {
		return nil
	}
	req.ValidateOnly = false
	return alterConfigsOn(ctx, anyBroker, req)
}

// configReadTimeout limits the wait for the values that a change replaces.
const configReadTimeout = 3 * time.Second

// alterConfigsOn retries after a lost connection, because setting and removing values is idempotent.
func alterConfigsOn(ctx context.Context, broker BrokerClient, req *kmsg.IncrementalAlterConfigsRequest) error {
	resp, err := broker.RetriableRequest(ctx, req)
	if err != nil {
		return err
	}
	for _, r := range resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
		err = cmp.Or(err, ResponseError(r.ErrorCode, r.ErrorMessage))
	}
	return err
}
