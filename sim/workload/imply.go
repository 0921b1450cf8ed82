package workload

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/sim/fault"
)

// DoImplyTopic asks for the metadata of the topic Key, and allows the broker to make it on the way.
const DoImplyTopic = "imply-topic"

// implies has an admin of one cluster in four do so for a few topics. It draws from a stream of its own.
func implies(h *fault.Header, ops []fault.Op) []fault.Op {
	s := fault.NewRand(h.Seed, fault.StreamImplied, 0).Seq()
	admin := slices.IndexFunc(h.Clients, func(c fault.Client) bool { return c.Role == fault.Admin })
	if admin < 0 || !s.OneIn(4) {
		return ops
	}
	g := &generator{Seq: s, h: h, client: admin}
	for range s.Between(1, 3) {
		ops = append(ops, g.later(fault.Op{Do: DoImplyTopic, Key: "implied-" + strconv.Itoa(s.Below(2))}))
	}
	return ops
}

// imply asks once, whatever comes of it.
func (a *admin) imply(c *Client, m Moment, name string) {
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.AllowAutoTopicCreation = 12, true
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	a.ask(c, m, req, func(Moment, kmsg.Response) {})
}
