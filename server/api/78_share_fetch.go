package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

// ShareFetch (key 78), versions 1 and 2.
//
//	v1   acquisition and acknowledgement in a share session (KIP-932)
//	v2   a strict record limit (KIP-1206); lock renewal (KIP-1222)
//
// BatchSize is only a hint, and is ignored.
var shareFetch = handler{
	key:    kafka.KeyShareFetch,
	decode: decodeShareFetch,
	encode: encodeShareFetch,
}

func decodeShareFetch(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.ShareFetchRequest)
	body := &event.ShareFetch{
		Group: value(req.GroupID), Member: value(req.MemberID), Epoch: req.ShareSessionEpoch,
		MaxWaitMs: req.MaxWaitMillis, MinBytes: req.MinBytes, MaxBytes: req.MaxBytes, MaxRecords: req.MaxRecords,
		Strict: req.ShareAcquireMode == 1,
	}
	hasAcks := false
	for _, t := range req.Topics {
		for _, part := range t.Partitions {
			x := event.ShareFetchPartition{TP: event.TP{Topic: t.TopicID, Partition: part.Partition}}
			for _, b := range part.AcknowledgementBatches {
				addAcks(&x, b.FirstOffset, b.LastOffset, b.AcknowledgeTypes, req.IsRenewAck)
				hasAcks = true
			}
			body.Partitions = append(body.Partitions, x)
		}
	}
	for _, t := range req.ForgottenTopicsData {
		for _, partition := range t.Partitions {
			body.Forgotten = append(body.Forgotten, event.TP{Topic: t.TopicID, Partition: partition})
		}
	}
	reason := normalizeShareFetch(body)
	switch {
	case hasAcks && body.Epoch == event.EpochJoin:
		reason = "A request that opens a session can't have acknowledgements."
	case req.IsRenewAck && body.MaxWaitMs|body.MinBytes|body.MaxBytes|body.MaxRecords != 0:
		reason = "MaxWaitMs, MinBytes, MaxBytes and MaxRecords must be 0 with IsRenewAck."
	case req.ShareAcquireMode != 0 && !body.Strict:
		reason = "ShareAcquireMode must be 0 or 1."
	case reason == "":
		return body, nil
	}
	resp := response(p, kmsg.NewPtrShareFetchResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(event.CodeInvalidRequest), &reason
	return nil, resp
}

// addAcks adds an acknowledgement batch, which has one type for all its offsets or one for each.
func addAcks(x *event.ShareFetchPartition, first, last int64, types []int8, mayRenew bool) {
	switch {
	case first < 0 || last < first || last > record.MaxOffset || len(x.Acks) > 0 && first <= x.Acks[len(x.Acks)-1].Last:
		x.Invalid = "The acknowledged offsets must be ascending and must not overlap."
	case len(types) != 1 && int64(len(types)) != last-first+1:
		x.Invalid = "An acknowledgement batch needs one type, or one for each offset."
	case slices.Min(types) < 0 || event.AckType(slices.Max(types)) > event.AckRenew:
		x.Invalid = "An acknowledgement type must be from 0 to 4."
	case event.AckType(slices.Max(types)) == event.AckRenew && !mayRenew:
		x.Invalid = "A renewal needs IsRenewAck."
	default:
		x.Acks = slices.Grow(x.Acks, len(types))
		for i, kind := range types {
			if i == 0 || kind != types[i-1] {
				x.Acks = append(x.Acks, event.Ack{First: first + int64(i), Type: event.AckType(kind)})
			}
			x.Acks[len(x.Acks)-1].Last = first + int64(i)
		}
		x.Acks[len(x.Acks)-1].Last = last
	}
}

// normalizeShareFetch merges the entries of a repeated partition. It returns why the request is invalid, or "".
func normalizeShareFetch(body *event.ShareFetch) string {
	slices.SortStableFunc(body.Partitions, func(a, b event.ShareFetchPartition) int { return a.TP.Compare(b.TP) })
	merged := body.Partitions[:0]
	for _, x := range body.Partitions {
		switch n := len(merged) - 1; {
		case n < 0 || merged[n].TP != x.TP:
			merged = append(merged, x)
		case len(merged[n].Acks) == 0 && merged[n].Invalid == "":
			merged[n] = x
		case len(x.Acks) > 0 || x.Invalid != "":
			merged[n].Invalid = "The partition has two lists of acknowledgements."
		}
	}
	body.Partitions = merged
	if body.Group == "" || body.Member == "" {
		return "GroupId and MemberId can't be empty."
	}
	return ""
}

func encodeShareFetch(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	return kafka.EncodeShareFetch(p.header, as[*event.ShareFetchReply](p, reply)), false
}
