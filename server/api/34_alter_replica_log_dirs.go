package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AlterReplicaLogDirs (key 34), versions 1 and 2 (KIP-113).
var alterReplicaLogDirs = handler{
	key:    kafka.KeyAlterReplicaLogDirs,
	decode: decodeAlterReplicaLogDirs,
	encode: encodeAlterReplicaLogDirs,
}

func decodeAlterReplicaLogDirs(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.AlterReplicaLogDirsRequest)
	body := &event.AlterReplicaLogDirs{}
	for _, dir := range req.Dirs {
		for _, topic := range dir.Topics {
			for _, n := range topic.Partitions {
				body.Replicas = append(body.Replicas, event.ReplicaLogDir{
					PartitionNamed: event.PartitionNamed{Name: topic.Topic, Partition: n}, Path: dir.Dir,
				})
			}
		}
	}
	return body, nil
}

func encodeAlterReplicaLogDirs(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	resp, items := response(p, kmsg.NewPtrAlterReplicaLogDirsResponse), 0
	for _, dir := range p.request.(*kmsg.AlterReplicaLogDirsRequest).Dirs {
		for _, topic := range dir.Topics {
			to := kmsg.AlterReplicaLogDirsResponseTopic{Topic: topic.Topic}
			for _, n := range topic.Partitions {
				to.Partitions = append(to.Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: n})
			}
			resp.Topics, items = append(resp.Topics, to), items+len(to.Partitions)
		}
	}
	codes := as[*event.AlterReplicaLogDirsReply](p, reply).Codes
	p.checkCount(len(codes), items)
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			topic.Partitions[i].ErrorCode, codes = int16(codes[0]), codes[1:]
		}
	}
	return p.reply(resp, items)
}
