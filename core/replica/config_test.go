package replica_test

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/replica"
)

// Without any one public field of its inputs, a replica either names that field, or commits safely and promptly.
func TestConfig_WithoutEachField(t *testing.T) {
	// The text that refuses each field, or "" if its zero value is safe.
	rules := map[string]string{
		"Config.Self": "", "Config.Lag": "Config.Lag", "Config.DetectsRollback": "",
		"Assignment.TP": "", "Assignment.Leader": "", "Assignment.PartitionEpoch": "", "Assignment.ELR": "",
		"Assignment.LeaderEpoch": "Assignment.LeaderEpoch", "Assignment.LeaderBrokerEpoch": "granted to broker epoch 0",
		"Assignment.Replicas": "Assignment.Replicas", "Assignment.ISR": "Assignment.ISR",
		"Assignment.Limits": "Limits.MinInsyncReplicas", "TopicLimits.MinInsyncReplicas": "Limits.MinInsyncReplicas",
	}
	for _, name := range publicFields(t, "core/replica.Config", "core/event.Assignment", "core/event.TopicLimits") {
		want, hasRule := rules[name]
		if !hasRule {
			t.Errorf("%s has no rule: give it a safe zero value or a check, and list it in this test", name)
		} else if got := runWithout(t, name); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("without %s, got the refusal %q, want %q", name, got, want)
		}
	}
}

// publicFields returns the stable fields of the given types, each as TYPE.FIELD.
func publicFields(t *testing.T, types ...string) (names []string) {
	api, err := os.ReadFile("../testdata/api.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(`(?m)^(\S+\.(\w+))(\.\w+) field `).FindAllStringSubmatch(string(api), -1) {
		if slices.Contains(types, match[1]) {
			names = append(names, match[2]+match[3])
		}
	}
	if len(names) == 0 {
		t.Fatalf("api.txt lists no field of %v", types)
	}
	return names
}

// runWithout commits a record under each of two leaders, with the named field left out. It returns why a replica
// refuses that, or "".
func runWithout(t *testing.T, name string) (refusal string) {
	defer func() {
		if r := recover(); r != nil {
			refusal = r.(invariant.Violation).Text
		}
	}()
	omit := func(pointer any) {
		v := reflect.ValueOf(pointer).Elem()
		if field, ok := strings.CutPrefix(name, v.Type().Name()+"."); ok {
			v.FieldByName(field).SetZero()
		}
	}
	p := &partition{}
	for id := range event.NodeID(3) {
		b := &broker{id: id, incarnation: 1}
		cfg := replica.Config{Self: id, Lag: event.Second}
		if id == 0 { // A zero Self is a valid ID.
			omit(&cfg)
		}
		b.Replica = replica.New(cfg, brokerLog{b}, 0)
		p.brokers = append(p.brokers, b)
	}
	for epoch := range int32(2) {
		all := []event.NodeID{0, 1, 2}
		p.assigned = event.Assignment{
			TP: event.TP{Partition: 1}, Leader: event.NodeID(1 + epoch), LeaderEpoch: 1 + epoch, LeaderBrokerEpoch: 1,
			PartitionEpoch: 1 + epoch, Replicas: all, ISR: all, Limits: event.TopicLimits{MinInsyncReplicas: 2},
		}
		omit(&p.assigned)
		omit(&p.assigned.Limits)
		for _, b := range p.brokers {
			b.Assign(0, p.assigned, b.incarnation)
		}
		leader := p.leader()
		if leader.Role() != replica.Leader {
			return leader.Reason()
		}
		p.write(leader, "a")
		for _, b := range p.brokers {
			p.fetch(b)
		}
		for _, b := range p.brokers {
			if got := leader.HighWatermark(); got > int64(epoch) {
				t.Errorf("without %s, the high watermark is %d before broker %d has flushed", name, got, b.id)
			}
			b.flush()
			p.fetch(b)
		}
		if got := leader.HighWatermark(); got != int64(epoch+1) {
			t.Errorf("without %s, the high watermark is %d after all have flushed, want %d", name, got, epoch+1)
		}
	}
	return ""
}
