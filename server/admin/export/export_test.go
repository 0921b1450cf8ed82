package export

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/clusterfile"
)

func TestAccept_OmitsAddressesUsersAndPaths(t *testing.T) {
	for key, value := range map[string]string{
		"remote.storage.url": "s3://bucket/prefix", "super.users": "User:admin", "cordoned.log.dirs": "/data/1",
		"listeners": "PLAINTEXT://b1:9092",
	} {
		var r Result
		var c admin.BrokerConfig
		c.Key, c.Value = key, &value
		if r.accept(&c) || !slices.Equal(r.Omitted, []string{key}) {
			t.Errorf("%s is exported, or is not among the omitted keys %v", key, r.Omitted)
		}
	}
}

func TestAddBrokerConfigs_KeepsSourcesAndOrigin(t *testing.T) {
	config := func(key, value, source string, brokers ...int32) admin.BrokerConfig {
		v := admin.ConfigValue{Key: key, Value: &value, Source: source}
		return admin.BrokerConfig{ConfigValue: v, Brokers: brokers}
	}
	const want = `
brokers:
  - {id: 1}
  - {id: 2, dynamic_configs: {min.insync.replicas: 2}}
configs:
  broker.session.timeout.ms: 60000
  num.partitions: 4
dynamic_configs:
  min.insync.replicas: 3
topics:
  restored:
    configs:
      min.insync.replicas: 1
    partitions: 1
`
	for key, origin := range map[string]string{"num.shards": "highwater", "num.io.threads": "kafka"} {
		r := Result{File: clusterfile.File{
			Nodes:  []clusterfile.Node{{ID: 1}, {ID: 2}},
			Topics: []clusterfile.Topic{{Name: "restored", Partitions: 1, Configs: map[string]string{}}},
		}}
		r.defaults = []topicDefault{{&r.File.Topics[0], "min.insync.replicas", "1"}}
		r.addBrokerConfigs([]admin.BrokerConfig{
			config(key, "8", admin.SourceDefault, 1, 2), config("num.partitions", "4", admin.SourceStartup, 1, 2),
			config("broker.session.timeout.ms", "60000", admin.SourceStartup, 1, 2),
			config("min.insync.replicas", "3", admin.SourceCluster, 1),
			config("min.insync.replicas", "2", admin.SourceBroker, 2),
		})
		if got := r.File.Format(); got != "origin: "+origin+want {
			t.Errorf("got:\n%s\nwant:\norigin: %s%s", got, origin, want)
		}
	}
}
