package admin

import "testing"

func TestCheckRacks(t *testing.T) {
	for _, test := range []struct {
		racks    string
		replicas []int32
		warnings int
	}{
		{"abca", []int32{0, 1, 2}, 0},
		{"abca", []int32{0, 1, 3}, 1},
		{"abab", []int32{0, 1, 2}, 0},
		{"aaabb", []int32{0, 1, 2, 3}, 1},
		{"aaab", []int32{0, 1, 2, 3}, 0},
	} {
		c := Cluster{Healing: &Healing{Waits: []HealingNote{{Kind: "queued"}, {Kind: "voters-share-rack"}}}}
		for i, rack := range test.racks {
			c.Brokers = append(c.Brokers, Broker{Node: int32(i), Rack: string(rack)})
		}
		c.checkRacks([]Topic{{Name: "t", Partitions: []Partition{{Replicas: test.replicas}}}})
		if len(c.Findings) != 1 || len(c.Warnings) != test.warnings {
			t.Errorf("%+v: got findings %v and warnings %v", test, c.Findings, c.Warnings)
		}
	}
}
