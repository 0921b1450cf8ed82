package admin

import (
	"strings"
	"testing"
)

func TestCluster_WarnsOfUnevenShards(t *testing.T) {
	for shards, want := range map[int]string{6: "leads 12 partitions of topic t where its share is 4", 4: ""} {
		c := &Cluster{Brokers: []Broker{{Node: 0, Replicas: 72}, {Node: 1, Replicas: 72}, {Node: 2, Replicas: 72}}}
		topic := Topic{Name: "t"}
		for p := range int32(72) {
			topic.Partitions = append(topic.Partitions,
				Partition{Partition: p, Replicas: []int32{p % 3, (p + 1) % 3, (p + 2) % 3}})
		}
		c.addSkews([]Topic{topic}, shards)
		warned := len(c.Warnings) == 1 && c.Warnings[0].ID == WarningUnevenShards
		if warned != (want != "") || warned && !strings.Contains(c.Warnings[0].Reason, want) {
			t.Errorf("with %d shards: got %+v, want %q", shards, c.Warnings, want)
		}
	}
}
