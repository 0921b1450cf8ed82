package bundle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/groups"
	"github.com/highwater-log/highwater/server/admin/mirrors"
)

const clusterDirectory = "cluster"

// collectCluster adds the parts that describe the whole cluster.
func (c *collector) collectCluster(ctx context.Context, cl *kgo.Client) {
	var reading sync.WaitGroup
	for name, read := range map[string]func(context.Context) (any, error){
		"status":        func(ctx context.Context) (any, error) { return admin.CheckHealth(ctx, cl) },
		"features":      func(ctx context.Context) (any, error) { return admin.DescribeLevels(ctx, cl) },
		"topics":        func(ctx context.Context) (any, error) { return readTopics(ctx, cl) },
		"log-dirs":      func(ctx context.Context) (any, error) { return admin.DescribeLogDirs(ctx, cl) },
		"reassignments": func(ctx context.Context) (any, error) { return admin.ListReassignments(ctx, cl) },
		"groups":        func(ctx context.Context) (any, error) { return groups.List(ctx, cl, groups.Pattern{}) },
		"mirrors":       func(ctx context.Context) (any, error) { return mirrors.List(ctx, cl) },
		"quotas":        func(ctx context.Context) (any, error) { return admin.Quotas(ctx, cl, admin.QuotaEntity{}) },
	} {
		reading.Go(func() {
			content, err := c.readWithin(ctx, read)
			c.add(clusterDirectory+"/"+name+".json", content, err)
		})
	}
	reading.Wait()
	c.finish(clusterDirectory)
}

// readWithin returns the result of read as JSON. It does not wait beyond the timeout, although a client that is
// connecting to a hung broker does.
func (c *collector) readWithin(ctx context.Context, read func(context.Context) (any, error)) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	type result struct {
		content []byte
		err     error
	}
	done := make(chan result, 1)
	go func() {
		content, err := encode(read(ctx))
		done <- result{content, err}
	}()
	select {
	case r := <-done:
		return r.content, r.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w within %s", admin.ErrNoResponse, c.Timeout)
	}
}

// readTopics returns all topics with their own configs. It leaves out the configs that the caller may not read.
func readTopics(ctx context.Context, cl *kgo.Client) ([]admin.Topic, error) {
	topics, err := admin.ListTopics(ctx, cl, true)
	if err != nil {
		return nil, err
	}
	const topicsPerRequest = 100
	for batch := range slices.Chunk(topics, topicsPerRequest) {
		var names []string
		for i := range batch {
			names = append(names, batch[i].Name)
		}
		described, err := kadm.NewClient(cl).DescribeTopicConfigs(ctx, names...)
		if _, denied := errors.AsType[*kadm.AuthError](err); err != nil && !denied {
			return nil, err
		}
		for _, resource := range described {
			if i := slices.Index(names, resource.Name); i >= 0 {
				batch[i].Configs = admin.TopicOverrides(resource.Configs)
			}
		}
	}
	return topics, nil
}

// readDynamicConfig returns the values in effect on a broker that were set while the cluster ran.
func readDynamicConfig(ctx context.Context, cl *kgo.Client, node int32) (any, error) {
	described, err := kadm.NewClient(cl).DescribeBrokerConfigs(ctx, node)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return nil, errors.New("this needs DESCRIBE_CONFIGS on the cluster")
	}
	if err != nil || len(described) == 0 {
		return nil, err
	}
	return map[string]map[string]string{
		"broker":  valuesFrom(described[0].Configs, kmsg.ConfigSourceDynamicBrokerConfig),
		"cluster": valuesFrom(described[0].Configs, kmsg.ConfigSourceDynamicDefaultBrokerConfig),
	}, described[0].Err
}

// valuesFrom returns the configs that have the given source and are not secret.
func valuesFrom(configs []kadm.Config, source kmsg.ConfigSource) map[string]string {
	values := map[string]string{}
	for _, c := range configs {
		if c.Source == source && !c.Sensitive {
			values[c.Key] = c.MaybeValue()
		}
	}
	return values
}
