package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// WriteTxnMarkers (key 27), versions 1 and 2, both flexible. Only operators' tools send it; brokers use RelayTxn.
//
//	v2   transaction version
var writeTxnMarkers = handler{
	key:    kafka.KeyWriteTxnMarkers,
	decode: decodeWriteTxnMarkers,
	encode: encodeWriteTxnMarkers,
}

func decodeWriteTxnMarkers(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.WriteTxnMarkersRequest)
	body := &event.WriteTxnMarkers{Markers: make([]event.PartitionMarker, 0, countMarkers(req))}
	for _, m := range req.Markers {
		marker := event.Marker{
			Producer: event.Producer{ID: m.ProducerID, Epoch: m.ProducerEpoch}, Commit: m.Committed,
			CoordinatorEpoch: m.CoordinatorEpoch, Bumped: m.TransactionVersion >= 2,
		}
		for _, t := range m.Topics {
			for _, n := range t.Partitions {
				body.Markers = append(body.Markers, event.PartitionMarker{Marker: marker, Topic: t.Topic, Partition: n})
			}
		}
	}
	return body, nil
}

func countMarkers(req *kmsg.WriteTxnMarkersRequest) (n int) {
	for _, m := range req.Markers {
		for _, t := range m.Topics {
			n += len(t.Partitions)
		}
	}
	return n
}

func encodeWriteTxnMarkers(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, resp := p.request.(*kmsg.WriteTxnMarkersRequest), response(p, kmsg.NewPtrWriteTxnMarkersResponse)
	resp.Markers = make([]kmsg.WriteTxnMarkersResponseMarker, len(req.Markers))
	codes := itemCodes(p, as[*event.GroupReply](p, reply), countMarkers(req))
	for i, m := range req.Markers {
		topics := make([]kmsg.WriteTxnMarkersResponseMarkerTopic, len(m.Topics))
		for j, t := range m.Topics {
			results := make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(t.Partitions))
			for k := range results {
				results[k].Partition, results[k].ErrorCode = t.Partitions[k], int16(codes[k])
			}
			codes = codes[len(results):]
			topics[j].Topic, topics[j].Partitions = t.Topic, results
		}
		resp.Markers[i].ProducerID, resp.Markers[i].Topics = m.ProducerID, topics
	}
	return p.reply(resp, len(req.Markers))
}
