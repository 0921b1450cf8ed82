package workload

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/sim/fault"
)

// DoAutoCreateTopic requests Metadata for the topic Op.Key with automatic topic creation allowed.
const DoAutoCreateTopic = "imply-topic"

// addAutoCreates adds a few such operations to one cluster run in four. It uses its own random stream.
func addAutoCreates(h *fault.Header, ops []fault.Op) []fault.Op {
	s := fault.NewRand(h.Seed, fault.StreamAutoCreate, 0).Seq()
	admin := slices.IndexFunc(h.Clients, func(c fault.Client) bool { return c.Role == fault.Admin })
	if admin < 0 || !s.OneIn(4) {
		return ops
	}
	g := &generator{Seq: s, h: h, client: admin}
	for range s.Between(1, 3) {
		ops = append(ops, g.withPause(fault.Op{Do: DoAutoCreateTopic, Key: "implied-" + strconv.Itoa(s.Below(2))}))
	}
	return ops
}

// autoCreate sends the request once and ignores the result.
func (a *admin) autoCreate(name string) {
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.AllowAutoTopicCreation = 12, true
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	a.ask(req)
}
