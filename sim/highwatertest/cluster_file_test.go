package highwatertest_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

func TestClusterFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	err := os.WriteFile(file, []byte(`
brokers: [{id: 30, rack: c}, {id: 10, rack: a, disks: 2}, {id: 20, rack: b}]
controllers: [{id: 1}]
configs: {num.partitions: 2, log.retention.ms: 70000}
topics:
  orders: {placement: [[30, 10]], configs: {max.message.bytes: 5000}}`), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, ht.Config{ClusterFile: file, Topics: map[string]int{"more": 1}})
		client := newClient(t, c)
		admin := kadm.NewClient(client)
		m := must(admin.Metadata(t.Context()))
		if replicas := m.Topics["orders"].Partitions[0].Replicas; len(c.Addrs()) != 3 || len(m.Brokers) != 3 ||
			*m.Brokers[2].Rack != "c" || !slices.Equal(replicas, []int32{2, 0}) || !m.Topics.Has("more") {
			t.Errorf("the cluster has the addresses %v and the metadata %+v", c.Addrs(), m)
		}
		configs := map[string]string{}
		for _, config := range must(admin.DescribeTopicConfigs(t.Context(), "orders"))[0].Configs {
			configs[config.Key] = config.MaybeValue()
		}
		if configs["max.message.bytes"] != "5000" || configs["retention.ms"] != "70000" {
			t.Errorf("the topic has the configs %v", configs)
		}
		if got := must(c.Find(ht.Controller())); got[0] != 3 {
			t.Errorf("the controller is %v, want the dedicated node 3", got)
		}
		produce(client, 10)
		c.Inject(ht.Kill(leader))
		if offset := produce(client, 10); offset != 1 {
			t.Errorf("the second record has offset %d", offset)
		}
	})
}
