package admin

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/metadata"
)

func TestRedundancy_DeliberateChoicesAreOnlyWarnings(t *testing.T) {
	const offsets = metadata.OffsetsTopic
	described := func(code int16, configs ...kmsg.DescribeConfigsResponseResourceConfig) redundancy {
		return parseRedundancy([]kmsg.DescribeConfigsResponseResource{
			{ErrorCode: code, ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: offsets, Configs: configs},
		})
	}
	enabled := kmsg.DescribeConfigsResponseResourceConfig{Name: metadata.AutoReplication, Value: new("true")}
	for _, test := range []struct {
		name, topic        string
		replicas           int
		configs            redundancy
		findings, warnings int
	}{
		{"replicated", offsets, 3, redundancy{}, 0, 0},
		{"not grown yet", offsets, 2, redundancy{}, 1, 0},
		{"enabled", offsets, 1, described(0, enabled), 1, 0},
		{"not authorized", offsets, 1, described(29), 1, 0},
		{"another product", offsets, 1, described(0), 0, 1},
		{"configured", offsets, 1, redundancy{factors: map[string]int{"offsets.topic.replication.factor": 1}}, 0, 1},
		{"reassigned", offsets, 1, redundancy{manual: map[string]bool{offsets: true}}, 0, 1},
		{"one replica", "t", 1, redundancy{}, 0, 1},
		{"two replicas", "t", 2, redundancy{}, 0, 0},
		{"below the default", "t", 2, redundancy{factors: map[string]int{metadata.DefaultReplicas: 3}}, 0, 1},
	} {
		c := Cluster{Brokers: make([]Broker, 3)}
		c.addRedundancy([]Topic{{
			Name: test.topic, Internal: test.topic == offsets,
			Partitions: []Partition{{Replicas: make([]int32, 3)}, {Replicas: make([]int32, test.replicas)}},
		}}, test.configs)
		if len(c.Findings) != test.findings || len(c.Warnings) != test.warnings {
			t.Errorf("%s: got findings %v and warnings %v", test.name, c.Findings, c.Warnings)
		}
	}
}
