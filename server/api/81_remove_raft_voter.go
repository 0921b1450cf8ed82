package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// RemoveRaftVoter (key 81), version 0, flexible (KIP-853): a voter of the metadata quorum becomes an observer.
var removeRaftVoter = handler{
	key: kafka.KeyRemoveRaftVoter,
	decode: func(_ *API, p *Pending) (event.Body, kmsg.Response) {
		req := p.request.(*kmsg.RemoveRaftVoterRequest)
		return &event.RemoveVoter{
			Cluster: value(req.ClusterID),
			Voter:   event.VoterID{Node: event.NodeID(req.VoterID), Directory: req.VoterDirectoryID},
		}, nil
	},
	encode: func(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
		r, resp := as[*event.AdminReply](p, reply), response(p, kmsg.NewPtrRemoveRaftVoterResponse)
		resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
		return p.reply(resp, 0)
	},
}
