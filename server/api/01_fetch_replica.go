package api

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// Fetch (key 1), version 18, between brokers, for partition replication. A fetch of the metadata topic is handled by
// 01_fetch_quorum.go instead.
//
//	v12  epoch of the last record, diverging epoch (KIP-595)
//	v15  the follower's broker epoch (KIP-903)
//	v18  the high watermark that the replica knows (KIP-1166)
//
// Each pair of shards exchanges thousands of these per second, so they use a dedicated codec in net/kafka instead of
// kmsg. The core manages the session that determines which partitions a response may include.
var brokerFetch = handler{
	key:    kafka.KeyFetch,
	direct: decodeBrokerFetch,
	encode: encodeBrokerFetch,
	senders: []sender{quorumFetchSender(), {
		accepts: isType[*event.ReplicaFetch],
		encode:  replicaFetchRequest,
		decode:  parseReplicaFetchResponse,
	}},
}

func decodeBrokerFetch(_ *API, t event.RequestID, h kafka.Header, body []byte) Outcome {
	if kafka.FirstFetchTopic(body) == kafka.QuorumTopicID() {
		return decodeQuorumFetch(t, h, body)
	}
	call := new(struct {
		Pending
		fetch event.ReplicaFetch
	})
	if err := kafka.DecodeReplicaFetch(h, body, &call.fetch); err != nil {
		return malformed(h, err)
	}
	call.RequestID, call.header, call.replica = t, h, true
	return Outcome{Body: &call.fetch, Pending: &call.Pending}
}

func encodeBrokerFetch(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	if !p.replica {
		return encodeQuorumFetch(p, reply), false
	}
	return kafka.EncodeReplicaFetchResponse(p.header, as[*event.ReplicaFetched](p, reply)), false
}

func replicaFetchRequest(h kafka.Header, sent event.Body) []byte {
	return kafka.EncodeReplicaFetch(h, sent.(*event.ReplicaFetch))
}

func parseReplicaFetchResponse(h kafka.Header, _ event.Body, body []byte) (event.Body, error) {
	r, err := kafka.DecodeReplicaFetchResponse(h, body)
	if err != nil {
		return nil, err
	}
	for i := range r.Partitions {
		for _, records := range r.Partitions[i].Records {
			if !validBatches(records) {
				return nil, errResponseMismatch
			}
		}
	}
	return r, nil
}
