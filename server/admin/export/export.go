// Package export reads the shape of a running cluster, of Highwater or Apache Kafka, for a cluster file.
//
// It sends only requests that describe the cluster, and copies a config only if Highwater knows it and the broker
// does not mark it as sensitive. It reads no records, users or ACLs. Start reading at Read.
package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/server/config"
)

// Result is what Read has found.
type Result struct {
	// File lists in Incomplete what could not be read, and what Highwater would reject.
	File clusterfile.File
	// Omitted lists the broker configs that are set, but that no cluster file has: secrets, addresses, users, and keys
	// that are not portable.
	Omitted []string

	defaults []topicDefault
}

// topicDefault is a decisive config that a topic reports as a default. It may still be the topic's own, as in a
// restored or mirrored topic (metadata.ImplicitConfigs).
type topicDefault struct {
	topic      *clusterfile.Topic
	key, value string
}

// Read describes a cluster. It fails only if it cannot list the brokers.
func Read(ctx context.Context, cl admin.Client) (*Result, error) {
	brokers, err := admin.ListBrokers(ctx, cl)
	if err != nil {
		return nil, err
	}
	r := &Result{}
	for _, b := range brokers {
		r.File.Nodes = append(r.File.Nodes, clusterfile.Node{ID: b.Node, Rack: b.Rack})
	}
	// The requests to single brokers come last, because one that hangs uses up the time.
	r.readTopics(ctx, cl)
	r.readTopicConfigs(ctx, cl)
	r.readVoters(ctx, cl)
	r.readBrokerConfigs(ctx, cl)
	r.readDisks(ctx, cl)
	slices.Sort(r.Omitted)
	r.Omitted = slices.Compact(r.Omitted)
	return r, nil
}

func (r *Result) missf(format string, args ...any) {
	r.File.Incomplete = append(r.File.Incomplete, fmt.Sprintf(format, args...))
}

func (r *Result) readTopics(ctx context.Context, cl admin.Client) {
	if err := admin.CheckSeesAllTopics(ctx, cl); err != nil {
		r.missf("some topics: %s", admin.ErrorText(err))
	}
	all, err := admin.ListAssignments(ctx, cl)
	if err != nil {
		r.missf("the targets of reassignments in progress: %s", admin.ErrorText(err))
		all, err = admin.ListReplicas(ctx, cl)
	}
	if err != nil {
		r.missf("the topics: %s", admin.ErrorText(err))
	}
	f := &r.File
	for _, a := range all {
		if a.Partition == 0 || len(f.Topics) == 0 {
			f.Topics = append(f.Topics, clusterfile.Topic{Name: a.Topic, Configs: map[string]string{}})
		}
		t := &f.Topics[len(f.Topics)-1]
		t.Placement = append(t.Placement, a.Replicas)
		for _, id := range a.Replicas {
			if f.Index(id) < 0 {
				r.missf("the rack of broker %d, which has replicas but is not running", id)
				f.Nodes = append(f.Nodes, clusterfile.Node{ID: id})
			}
		}
	}
	slices.SortFunc(f.Nodes, func(a, b clusterfile.Node) int { return cmp.Compare(a.ID, b.ID) })
}

func (r *Result) readTopicConfigs(ctx context.Context, cl admin.Client) {
	unread := map[string]*clusterfile.Topic{}
	for i, t := range r.File.Topics {
		unread[t.Name] = &r.File.Topics[i]
	}
	err := admin.ConfigQuery{}.Visit(ctx, cl, slices.Sorted(maps.Keys(unread)), func(name string, s admin.Settings) {
		if t := unread[name]; t != nil {
			r.addTopicConfigs(t, s)
			delete(unread, name)
		}
	})
	if len(unread) > 0 {
		r.missf("the configs of the topics from %s on: %s", slices.Min(slices.Collect(maps.Keys(unread))),
			admin.ErrorText(cmp.Or(err, errors.New("the response lacks them"))))
	}
}

func (r *Result) addTopicConfigs(t *clusterfile.Topic, from admin.Settings) {
	if from.Err != nil {
		r.missf("the configs of topic %s: %s", t.Name, admin.ErrorText(from.Err))
		return
	}
	slices.SortFunc(from.Configs, func(a, b kmsg.DescribeConfigsResponseResourceConfig) int {
		return cmp.Compare(a.Name, b.Name)
	})
	for _, c := range from.Configs {
		switch {
		case c.IsSensitive || c.Value == nil:
		case c.Name == metadata.OriginConfig: // It reports a state, and cannot be set.
		case c.Source == kmsg.ConfigSourceDynamicTopicConfig:
			r.addTopicConfig(t, c.Name, *c.Value)
		case c.Name == metadata.MinInsyncReplicas || c.Name == metadata.UncleanElection:
			r.defaults = append(r.defaults, topicDefault{t, c.Name, *c.Value})
		}
	}
}

func (r *Result) addTopicConfig(t *clusterfile.Topic, key, value string) {
	if _, reason := clusterfile.ParseTopicConfig(key, value); reason != "" {
		r.missf("%s of topic %s: Highwater lacks the config, or rejects its value", key, t.Name)
		return
	}
	t.Configs[key] = value
}

func (r *Result) readVoters(ctx context.Context, cl admin.Client) {
	q, err := admin.DescribeQuorum(ctx, cl)
	if err != nil {
		q.Error = admin.ErrorText(err)
	}
	if q.Error != "" {
		r.missf("the voters: %s", q.Error)
	}
	f, voters := &r.File, q.Voters()
	slices.SortFunc(voters, func(a, b admin.QuorumMember) int { return cmp.Compare(a.Node, b.Node) })
	for _, v := range voters {
		if f.Index(v.Node) < 0 {
			f.Nodes = append(f.Nodes, clusterfile.Node{ID: v.Node, Dedicated: true})
			if len(f.Racks()) > 0 {
				r.missf("the rack of controller %d, which clients cannot ask for: add it by hand", v.Node)
			}
		}
		f.Nodes[f.Index(v.Node)].Voter = true
	}
}

func (r *Result) readDisks(ctx context.Context, cl admin.Client) {
	req := &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}} // It lists no partitions.
	for i := range r.File.Brokers() {
		n := &r.File.Nodes[i]
		resp, err := admin.To(cl, n.ID).RetriableRequest(ctx, req)
		if err == nil {
			dirs := resp.(*kmsg.DescribeLogDirsResponse)
			n.Disks, err = len(dirs.Dirs), kerr.ErrorForCode(dirs.ErrorCode)
		}
		if err != nil {
			r.missf("the disks of broker %d: %s", n.ID, admin.ErrorText(err))
		} else if n.Disks == 0 {
			r.missf("the disks of broker %d: it lists none", n.ID)
		}
	}
}

func (r *Result) readBrokerConfigs(ctx context.Context, cl admin.Client) {
	configs, err := admin.BrokerConfigs(ctx, cl, admin.AllBrokers)
	if err != nil {
		for line := range strings.Lines(admin.ErrorText(err)) {
			r.missf("broker configs: %s", strings.TrimSpace(line))
		}
	}
	if len(configs) > 0 {
		r.addBrokerConfigs(configs)
	}
}

func (r *Result) addBrokerConfigs(configs []admin.BrokerConfig) {
	f, responded, inEffect := &r.File, map[int32]bool{}, map[string][]string{}
	f.Origin, f.Dynamic = clusterfile.Kafka, map[string]string{}
	for i := range f.Nodes {
		f.Nodes[i].Configs, f.Nodes[i].Dynamic = map[string]string{}, map[string]string{}
	}
	for _, c := range configs {
		for _, id := range c.Brokers {
			responded[id] = true
		}
		if c.Key == config.Shards { // Kafka has no such config.
			f.Origin = clusterfile.Highwater
		}
		if c.Value != nil {
			inEffect[c.Key] = append(inEffect[c.Key], *c.Value)
		}
		if r.accept(&c) {
			r.addBrokerConfig(&c)
		}
	}
	f.Configs = extractShared(slices.DeleteFunc(slices.Clone(f.Nodes), func(n clusterfile.Node) bool {
		return !responded[n.ID]
	}))
	for _, d := range r.defaults {
		if !slices.Contains(inEffect[d.key], d.value) {
			r.addTopicConfig(d.topic, d.key, d.value)
		}
	}
}

// addBrokerConfig adds a value under its source, which decides whether a properties file can change it.
func (r *Result) addBrokerConfig(c *admin.BrokerConfig) {
	f, source := &r.File, c.Source
	if _, reason := clusterfile.ParseDynamicConfig(c.Key, *c.Value); reason != "" {
		source = admin.SourceStartup // Kafka stores some configs that are static in Highwater.
	}
	for _, id := range c.Brokers {
		switch i := f.Index(id); {
		case i < 0 || f.Nodes[i].Dedicated:
		case source == admin.SourceCluster:
			f.Dynamic[c.Key] = *c.Value
		case source == admin.SourceBroker:
			f.Nodes[i].Dynamic[c.Key] = *c.Value
		default:
			f.Nodes[i].Configs[c.Key] = *c.Value
		}
	}
}

// siteKeys are portable, but their values are addresses, users and paths, which an export does not disclose.
var siteKeys = []string{metadata.RemoteURL, metadata.SuperUsers, metadata.CordonedDirs}

// accept reports whether c belongs in the file. If it is set but does not, accept records that.
func (r *Result) accept(c *admin.BrokerConfig) bool {
	switch {
	case c.Source == admin.SourceDefault && !clusterfile.HasOtherDefault(c.Key):
		return false
	case !c.Secret && clusterfile.IsKafkaTimeout(c.Key):
		return true
	case c.Secret || !clusterfile.IsPortable(c.Key) || slices.Contains(siteKeys, c.Key):
		r.Omitted = append(r.Omitted, c.Key)
		return false
	}
	_, err := config.Load("", nil, []config.Setting{{Key: c.Key, Value: *c.Value}})
	if err != nil {
		r.missf("%s of brokers %v: Highwater rejects its value", c.Key, c.Brokers)
	}
	return err == nil
}

// extractShared removes the configs on which all nodes agree from their maps, and returns them.
func extractShared(nodes []clusterfile.Node) map[string]string {
	if len(nodes) == 0 {
		return nil
	}
	shared := maps.Clone(nodes[0].Configs)
	for _, n := range nodes {
		maps.DeleteFunc(shared, func(key, value string) bool {
			own, set := n.Configs[key]
			return !set || own != value
		})
	}
	for _, n := range nodes {
		for key := range shared {
			delete(n.Configs, key)
		}
	}
	return shared
}
