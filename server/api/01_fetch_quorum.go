package api

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

// Fetch (key 1), version 18, between brokers, for the metadata log.
//
//	v12  epoch of the last record, diverging epoch, snapshot to fetch first (KIP-595, KIP-630)
//	v17  directory of the replica (KIP-853)
//	v18  the high watermark that the replica knows (KIP-1166)
//
// The leader chooses the maximum wait. Every broker always has such a fetch in flight, so it uses a dedicated codec
// in net/kafka instead of kmsg.
func quorumFetchSender() sender {
	return sender{accepts: isQuorum[event.QuorumFetch], encode: quorumFetchRequest, decode: parseQuorumFetchResponse}
}

func quorumFetchRequest(h kafka.Header, sent event.Body) []byte {
	p := sent.(*event.Packet)
	m := p.Message.(event.QuorumFetch)
	return kafka.EncodeQuorumFetch(h, p, &m)
}

func decodeQuorumFetch(t event.RequestID, h kafka.Header, body []byte) Outcome {
	p := &event.Packet{RequestID: t}
	if err := kafka.DecodeQuorumFetch(h, body, p); err != nil {
		return malformed(h, err)
	}
	return Outcome{Body: p, Pending: &Pending{RequestID: t, header: h}}
}

func encodeQuorumFetch(p *Pending, reply event.Body) [][]byte {
	packet, m := asQuorumMessage[event.QuorumFetchReply](p, reply)
	return kafka.EncodeQuorumFetchResponse(p.header, packet, &m)
}

func parseQuorumFetchResponse(h kafka.Header, sent event.Body, body []byte) (event.Body, error) {
	m := sent.(*event.Packet).Message.(event.QuorumFetch)
	p, err := kafka.DecodeQuorumFetchResponse(h, body, &m)
	if err != nil {
		return nil, err
	}
	for _, records := range p.Message.(event.QuorumFetchReply).Records {
		if !validBatches(records) {
			return nil, errResponseMismatch
		}
	}
	return p, nil
}

// validBatches reports whether p consists of complete batches with valid checksums.
func validBatches(p []byte) bool {
	for len(p) > 0 {
		batch, rest, err := record.Parse(p)
		if err != nil || record.Verify(batch) != nil {
			return false
		}
		p = rest
	}
	return true
}
