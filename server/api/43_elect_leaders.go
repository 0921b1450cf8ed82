package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// ElectLeaders (key 43), versions 0 to 2 (KIP-183).
//
//	v0   preferred leader election for some or all partitions
//	v1   unclean election (KIP-460); top-level error
//	v2   flexible
//
// An unclean election must name the new leader in a custom tagged field; the controller never chooses one itself.
var electLeaders = handler{
	key:    kafka.KeyElectLeaders,
	decode: decodeElectLeaders,
	encode: encodeElectLeaders,
}

// Election types.
const (
	electPreferred int8 = iota
	electUnclean
)

func decodeElectLeaders(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.ElectLeadersRequest)
	if req.ElectionType < electPreferred || req.ElectionType > electUnclean {
		resp := response(p, kmsg.NewPtrElectLeadersResponse)
		resp.ErrorCode = int16(event.CodeInvalidRequest)
		return nil, resp
	}
	body := &event.ElectLeaders{
		TimeoutMs: max(req.TimeoutMillis, 0), Unclean: req.ElectionType == electUnclean, Leader: event.NoNode,
		All: req.Topics == nil,
	}
	if n, named := taggedInt64(&req.UnknownTags, kafka.TagUnclean); named && n == int64(int32(n)) {
		body.Leader = event.NodeID(n)
	}
	for i := range req.Topics {
		body.Partitions = appendPartitions(body.Partitions, req.Topics[i].Topic, req.Topics[i].Partitions)
	}
	return body, nil
}

func appendPartitions(list []event.PartitionNamed, topic string, partitions []int32) []event.PartitionNamed {
	list = slices.Grow(list, len(partitions))
	for _, n := range partitions {
		list = append(list, event.PartitionNamed{Name: topic, Partition: n})
	}
	return list
}

// ElectUnclean turns req into an unclean election of node, even if that replica lacks committed records.
func ElectUnclean(req *kmsg.ElectLeadersRequest, node int32) {
	req.ElectionType = electUnclean
	setInt64(&req.UnknownTags, kafka.TagUnclean, int64(node))
}

func encodeElectLeaders(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.ElectLeadersReply](p, reply), response(p, kmsg.NewPtrElectLeadersResponse)
	if req := p.request.(*kmsg.ElectLeadersRequest); req.Topics != nil {
		items := 0
		for i := range req.Topics {
			items += len(req.Topics[i].Partitions)
		}
		p.checkCount(len(r.Partitions), items)
	}
	resp.ErrorCode = int16(r.Code)
	for _, d := range r.Partitions {
		n := len(resp.Topics) - 1
		if n < 0 || resp.Topics[n].Topic != d.Name {
			t := kmsg.NewElectLeadersResponseTopic()
			t.Topic = d.Name
			resp.Topics = append(resp.Topics, t)
			n++
		}
		part := kmsg.NewElectLeadersResponseTopicPartition()
		part.Partition, part.ErrorCode, part.ErrorMessage = d.Partition, int16(d.Code), p.itemText(d.Code, d.Reason)
		resp.Topics[n].Partitions = append(resp.Topics[n].Partitions, part)
	}
	return p.reply(resp, len(r.Partitions))
}
