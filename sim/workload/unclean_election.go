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

// elector requests unclean elections one at a time, retrying each until it is done.
type elector struct {
	admin
	elections []UncleanElection
}

// NewElector returns a client that requests the given unclean leader elections.
func NewElector(id int, h *fault.Header, elections []UncleanElection) *Client {
	c := newClient(id, h, fault.Client{Timeout: 5 * event.Second})
	c.role = &elector{elections: elections}
	return c
}

func (s *elector) done(*Client) bool { return len(s.elections) == 0 }

func (s *elector) deadline(*Client) event.Time {
	if s.busy {
		return event.Never
	}
	return s.backoff
}

func (s *elector) pump(c *Client, m Moment) {
	if s.busy || m.Now < s.backoff || len(s.elections) == 0 {
		return
	}
	o := s.elections[0]
	req := kmsg.NewPtrElectLeadersRequest()
	req.Version = 2
	req.TimeoutMillis = 10_000
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: o.Topic, Partitions: []int32{o.Partition}}}
	api.ElectUnclean(req, o.Leader)
	s.sendRequest(c, m, req, func(_ Moment, response kmsg.Response) {
		resp := response.(*kmsg.ElectLeadersResponse)
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return
		}
		switch event.Code(resp.Topics[0].Partitions[0].ErrorCode) {
		case event.CodeNone, event.CodeElectionNotNeeded, event.CodeUnknownTopicOrPartition:
			s.elections = s.elections[1:]
		}
	})
}
