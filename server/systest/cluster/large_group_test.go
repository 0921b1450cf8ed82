package cluster

import (
	"bytes"
	"cmp"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// With max.message.bytes raised on __consumer_offsets, Kafka 4.4.0 stores 40 members that each subscribe to 2,000
// topics with names of 43 characters (github.com/apache/kafka/pull/1484). The next coordinator must load them.
func TestClassicGroup_LargerThanAJournalFrame(t *testing.T) {
	const group, members, wait = "large", 40, 2 * time.Minute
	c := target.Highwater(t, highwater, 3, "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=500")
	c.ClientOptions = []kgo.Opt{kgo.MetadataMinAge(100 * time.Millisecond), kgo.RequestTimeoutOverhead(wait)}
	ctx, admin := target.Deadline(t, wait), c.Admin(t)
	target.Eventually(t, wait, func() error { return admin.FindGroupCoordinators(ctx, group)[group].Err })
	for _, b := range c.Brokers { // A broker responds once it has applied the change.
		one := target.Value(kgo.NewClient(kgo.SeedBrokers(b.Address)))
		req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "__consumer_offsets",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "max.message.bytes", Value: new("20000000")},
			},
		}}}
		resp := target.Value(req.RequestWith(ctx, one.SeedBrokers()[0]))
		target.Must(t, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
		one.Close()
	}

	subscription := bytes.Repeat([]byte("t"), 2000*45)
	var joining sync.WaitGroup
	for i := range members {
		cl := c.Client(t)
		joining.Go(func() {
			join := &kmsg.JoinGroupRequest{
				Group: group, InstanceID: new(fmt.Sprint(i)), SessionTimeoutMillis: 300_000, ProtocolType: "test",
				RebalanceTimeoutMillis: 60_000,
				Protocols:              []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: subscription}},
			}
			for {
				joined, err := join.RequestWith(ctx, cl)
				if err != nil || joined.ErrorCode != 0 {
					t.Errorf("member %d cannot join: %v, %+v", i, err, joined)
					return
				}
				join.MemberID = joined.MemberID
				if joined.MemberID == joined.LeaderID && len(joined.Members) < members {
					continue // Joining again makes the others wait for the next generation.
				}
				req := &kmsg.SyncGroupRequest{Group: group, Generation: joined.Generation, MemberID: joined.MemberID}
				for _, m := range joined.Members {
					req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{
						MemberID: m.MemberID, MemberAssignment: subscription[:2500],
					})
				}
				synced, err := req.RequestWith(ctx, cl)
				if err == nil && (synced.ErrorCode == kerr.RebalanceInProgress.Code ||
					synced.ErrorCode == kerr.IllegalGeneration.Code) {
					continue
				}
				if err != nil || len(synced.MemberAssignment) != 2500 {
					t.Errorf("member %d has no assignment: %v, %+v", i, err, synced)
				}
				return
			}
		})
	}
	joining.Wait()

	// Lowering the limit does not lose the stored group.
	lower := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "max.message.bytes"}}
	target.Must(t, target.Value(admin.AlterTopicConfigs(ctx, lower, "__consumer_offsets"))[0].Err)
	c.Brokers[admin.FindGroupCoordinators(ctx, group)[group].NodeID-1].Kill(t)
	target.Eventually(t, wait, func() error {
		// A franz-go client that has cached the dead coordinator keeps dialing it for DescribeGroups.
		fresh := c.Admin(t)
		defer fresh.Close()
		groups, err := fresh.DescribeGroups(ctx, group)
		g := groups[group]
		return cmp.Or(err, g.Err, target.Expect(g.State == "Stable" && len(g.Members) == members,
			"the group is %s with %d members", g.State, len(g.Members)))
	})
}
