package node

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

type nodes = []event.NodeID

// withRecords returns im after the given records.
func withRecords(t *testing.T, im *metadata.Image, records ...metadata.Record) *metadata.Image {
	t.Helper()
	edit := im.Edit()
	for i, r := range records {
		if err := edit.Apply(im.Offset()+1+int64(i), 1, r); err != nil {
			t.Fatal(err)
		}
	}
	return edit.Image()
}

// threeBrokers returns an image with the topic "t", whose partitions are all on brokers 1 to 3 and led by 1.
func threeBrokers(t *testing.T, partitions int32) *metadata.Image {
	t.Helper()
	var records []metadata.Record
	for n := range event.NodeID(3) {
		records = append(records, &metadata.RegisterBrokerRecord{Broker: n + 1, Epoch: int64(n)})
	}
	records = append(records, &metadata.TopicRecord{Name: "t", ID: event.UUID{7}})
	for p := range partitions {
		records = append(records, &metadata.PartitionRecord{
			Topic: event.UUID{7}, Partition: p, Replicas: nodes{1, 2, 3}, ISR: nodes{1, 2, 3}, Leader: 1,
			Directories: make([]event.UUID, 3),
		})
	}
	return withRecords(t, metadata.New(event.UUID{1}), records...)
}

func changePartition(p int32, leader event.NodeID, isr nodes) metadata.Record {
	return &metadata.PartitionChangeRecord{
		Topic: event.UUID{7}, Partition: p, Leader: leader, ISR: isr, Recovering: metadata.RecoveringUnchanged,
	}
}

// Each change is logged once, and the failover of 100,000 partitions takes three lines.
func TestClusterLog(t *testing.T) {
	var out bytes.Buffer
	c := newClusterLog(slog.New(slog.NewTextHandler(&out, nil)))
	voter := func(n event.NodeID, directory byte) event.Voter {
		return event.Voter{VoterID: event.VoterID{Node: n, Directory: event.UUID{directory}}}
	}
	v := clusterView{
		controller: event.Leader{Node: 1, Epoch: 1}, voters: []event.Voter{voter(1, 1), voter(2, 2)},
		image: threeBrokers(t, 100_000),
	}
	expect := func(want ...string) {
		t.Helper()
		c.observe(v)
		c.observe(v)
		c.flush()
		c.flush()
		lines := strings.Split(out.String(), "\n")
		if len(lines) != len(want)+1 || out.Len() > 1000 {
			t.Fatalf("got %.2000s\nwant %q", &out, want)
		}
		for i := range want {
			if !strings.Contains(lines[i], want[i]) {
				t.Errorf("got %s\nwant %s", lines[i], want[i])
			}
		}
		out.Reset()
	}
	expect(`msg="active controller elected" broker=1 epoch=1`)
	v.controller = event.Leader{Node: event.NoNode, Epoch: 2}
	expect(`elects one" previous=1 epoch=2`)
	v.controller.Epoch++
	expect()

	failover := []metadata.Record{&metadata.BrokerRegistrationChangeRecord{Broker: 1, Fenced: 1}}
	for p := range int32(100_000) {
		failover = append(failover, changePartition(p, 2, nodes{2, 3}))
	}
	v.image = withRecords(t, v.image, failover...)
	expect(`WARN msg="broker fenced: its heartbeats stopped`,
		`msg="partition leaders elected" leader=2 partitions=100000 first="[t:0 t:1 `,
		`WARN msg="ISR shrank" removed=1 partitions=100000`)

	v.image = withRecords(t, v.image, &metadata.BrokerRegistrationChangeRecord{Broker: 1, Fenced: -1},
		&metadata.BrokerRegistrationChangeRecord{Broker: 3, Epoch: 2, InControlledShutdown: 1},
		changePartition(5, 2, nodes{1, 2, 3}), changePartition(6, metadata.NoLeader, nil))
	expect(`msg="broker unfenced" broker=1`, `msg="broker is shutting down" broker=3`,
		`previous=2 partitions=1 first=[t:6]`, `msg="ISR expanded" added=1 partitions=1 first=[t:5]`)
	reassigned := changePartition(5, 2, nodes{2, 3}).(*metadata.PartitionChangeRecord)
	reassigned.Replicas, reassigned.Directories = nodes{2, 3}, make([]event.UUID, 2)
	v.image = withRecords(t, v.image, reassigned)
	expect()
	v.image = withRecords(t, v.image, &metadata.BrokerRegistrationChangeRecord{Broker: 3, Epoch: 2, Fenced: 1},
		&metadata.RegisterBrokerRecord{Broker: 4, Epoch: 9})
	expect(`INFO msg="broker fenced after its shutdown" broker=3`, `msg="broker registered" broker=4 epoch=9`)
	v.image = withRecords(t, v.image, &metadata.UnregisterBrokerRecord{Broker: 4, Epoch: 9})
	expect(`msg="broker unregistered" broker=4`)
	v.voters = []event.Voter{voter(1, 1), voter(2, 9)}
	expect(`msg="voter removed" broker=2`, `msg="voter added" broker=2`)
}

func TestCheckReplicas(t *testing.T) {
	im := withRecords(t, threeBrokers(t, 3),
		changePartition(0, metadata.NoLeader, nodes{1}), changePartition(2, 1, nodes{1, 2}))
	for node, want := range map[event.NodeID]string{1: "", 2: "", 3: "1 not in sync, starting with t:2", 4: ""} {
		if got := checkReplicas(im, node); got.Reason != want || got.OK != (want == "") {
			t.Errorf("broker %d: got %+v, want reason %q", node, got, want)
		}
	}
}
