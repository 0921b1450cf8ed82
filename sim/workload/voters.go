package workload

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// toggleVoter removes a node from the metadata quorum's voters, or adds it if it is an observer. It does not retry:
// the cluster must keep working whether or not the change succeeds.
func (a *admin) toggleVoter(c *Client, m Moment, node int32) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Version = 2
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}
	a.sendRequest(c, m, req, func(m Moment, response kmsg.Response) {
		resp := response.(*kmsg.DescribeQuorumResponse)
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return
		}
		for _, v := range resp.Topics[0].Partitions[0].CurrentVoters {
			if v.ReplicaID == node {
				remove := kmsg.NewPtrRemoveRaftVoterRequest()
				remove.VoterID, remove.VoterDirectoryID = node, v.ReplicaDirectoryID
				a.sendRequest(c, m, remove, func(Moment, kmsg.Response) {})
				return
			}
		}
		for _, o := range resp.Topics[0].Partitions[0].Observers {
			if o.ReplicaID == node {
				add := kmsg.NewPtrAddRaftVoterRequest()
				add.TimeoutMillis, add.VoterID, add.VoterDirectoryID = int32(c.spec.Timeout/event.Millisecond), node,
					o.ReplicaDirectoryID
				a.sendRequest(c, m, add, func(Moment, kmsg.Response) {})
				return
			}
		}
	})
}
