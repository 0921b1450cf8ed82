package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
)

// DescribeCluster (key 60), versions 0 to 2, all flexible.
//
//	v0   cluster id, controller, brokers (KIP-700)
//	v1   endpoint type: 1 brokers, 2 controllers (KIP-919)
//	v2   fenced brokers, on request (KIP-1073)
//
// Only the broker endpoint type is supported. The API also carries Highwater's own operations.
var describeCluster = handler{
	key:    kafka.KeyDescribeCluster,
	decode: decodeDescribeCluster,
	encode: encodeDescribeCluster,
}

// Endpoint types of the request.
const (
	endpointBrokers     = 1
	endpointControllers = 2
)

func decodeDescribeCluster(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DescribeClusterRequest)
	resp := response(p, kmsg.NewPtrDescribeClusterResponse)
	switch op, f := kafka.ReadOperation(req); {
	case op != nil && stringsFit(op):
		return op, nil
	case op != nil:
		resp.ErrorCode = int16(event.CodeInvalidRequest)
		resp.ErrorMessage = text(fmt.Sprintf("%s has a name or a value of more than %d bytes: shorten it.",
			op.WireName(), kafka.MaxString))
	case f.Code != event.CodeNone:
		resp.ErrorCode, resp.ErrorMessage = int16(f.Code), text(f.Reason)
		kafka.WarnOlderStatus(req, resp)
	case req.Version < 1 || req.EndpointType == endpointBrokers:
		return &event.DescribeCluster{IncludeFenced: req.IncludeFencedBrokers}, nil
	case req.EndpointType == endpointControllers:
		resp.ErrorCode = int16(event.CodeMismatchedEndpointType)
		resp.ErrorMessage = text("this listener serves brokers, not controllers")
	default:
		resp.ErrorCode = int16(event.CodeUnsupportedEndpointType)
		resp.ErrorMessage = text("unknown endpoint type")
	}
	return nil, resp
}

func encodeDescribeCluster(a *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req := p.request.(*kmsg.DescribeClusterRequest)
	if kafka.HasOperation(req) {
		return a.encodeOperation(p, as[event.OperationReply](p, reply))
	}
	r, resp := as[*event.DescribeClusterReply](p, reply), response(p, kmsg.NewPtrDescribeClusterResponse)
	resp.ClusterID, resp.ControllerID, resp.EndpointType = r.ClusterID, int32(r.Controller), endpointBrokers
	resp.ClusterAuthorizedOperations = authorizedOperations(req.IncludeClusterAuthorizedOperations,
		clusterOperations, r.Denied)
	for i := range r.Brokers {
		b := &r.Brokers[i]
		if b.Fenced && !req.IncludeFencedBrokers {
			continue
		}
		to := kmsg.NewDescribeClusterResponseBroker()
		to.NodeID, to.Host, to.Port, to.Rack, to.IsFenced = int32(b.Node), b.Host, b.Port, text(b.Rack), b.Fenced
		resp.Brokers = append(resp.Brokers, to)
	}
	return p.reply(resp, len(r.Brokers))
}

// encodeOperation repeats the outcome in Kafka's own fields, where code that knows no operations can see it.
func (a *API) encodeOperation(p *Pending, reply event.OperationReply) (bufs [][]byte, closing bool) {
	f, resp := reply.Outcome(), response(p, kmsg.NewPtrDescribeClusterResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(f.Code), text(f.Reason)
	if node, ok := reply.(*event.DescribeNodeReply); ok && f.Code == event.CodeNone {
		node.Conditions = DescribeConditions(a.conditions)
	}
	kafka.SetOperationReply(resp, reply)
	return p.reply(resp, 0)
}

// DescribeConditions returns the conditions of a table as they are sent to clients.
func DescribeConditions(table *condition.Table) (list []event.Condition) {
	for _, c := range table.List() {
		list = append(list, event.Condition{
			Kind: c.Kind.ID, Remedy: c.Kind.Remedy, Subject: c.Subject, Detail: c.Detail, SinceMs: c.Since.UnixMilli(),
		})
	}
	return list
}
