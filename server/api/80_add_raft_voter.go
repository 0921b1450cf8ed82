package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AddRaftVoter (key 80), versions 0 and 1, both flexible (KIP-853): an observer of the metadata quorum becomes a voter.
//
//	v1   allows a response before the commit; this broker always waits
//
// The listener named CONTROLLER is used if present, and otherwise the first.
var addRaftVoter = handler{
	key:    kafka.KeyAddRaftVoter,
	decode: decodeAddRaftVoter,
	encode: func(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
		r, resp := as[*event.AdminReply](p, reply), response(p, kmsg.NewPtrAddRaftVoterResponse)
		resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
		return p.reply(resp, 0)
	},
}

func decodeAddRaftVoter(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.AddRaftVoterRequest)
	body := &event.AddVoter{Cluster: value(req.ClusterID), TimeoutMs: req.TimeoutMillis}
	body.Voter.Node, body.Voter.Directory = event.NodeID(req.VoterID), req.VoterDirectoryID
	for i, l := range req.Listeners {
		if i == 0 || l.Name == event.PeerListener {
			body.Voter.Address = event.Address(l.Host, l.Port)
		}
	}
	return body, nil
}
