package workload

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/fault"
)

// UncleanElection names a leaderless partition and the broker that must lead it, even if it lacks committed records.
type UncleanElection struct {
	Topic     string
	Partition int32
	Leader    int32
}

// NewElector returns a client that requests the given unclean leader elections, one at a time.
func NewElector(id int, h *fault.Header, elections []UncleanElection) *Client {
	c := newClient(id, h, fault.Client{Timeout: 5 * event.Second})
	c.role = newTask(c, func(s *script) {
		for _, o := range elections {
			s.awaitStep()
			s.repeatUntil(func() bool { return elect(s, o) })
		}
	})
	return c
}

// elect requests an election once, and reports whether it is no longer needed.
func elect(s *script, o UncleanElection) bool {
	req := kmsg.NewPtrElectLeadersRequest()
	req.Version = 2
	req.TimeoutMillis = 10_000
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: o.Topic, Partitions: []int32{o.Partition}}}
	api.ElectUnclean(req, o.Leader)
	resp, ok := s.ask(req).(*kmsg.ElectLeadersResponse)
	if !ok || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return false
	}
	code := event.Code(resp.Topics[0].Partitions[0].ErrorCode)
	return code == event.CodeNone || code == event.CodeElectionNotNeeded || code == event.CodeUnknownTopicOrPartition
}
