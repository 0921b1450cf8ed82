package api

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DescribeLogDirs (key 35), versions 1 to 5 (KIP-113).
//
//	v2   flexible
//	v3   top-level error (KIP-784)
//	v4   total and usable bytes (KIP-827)
//	v5   whether a directory is cordoned (KIP-1066)
var describeLogDirs = handler{
	key:    kafka.KeyDescribeLogDirs,
	decode: decodeDescribeLogDirs,
	encode: encodeDescribeLogDirs,
}

// DescribeShards makes a broker describe each of its shards as a directory, whose path AlterReplicaLogDirs accepts.
func DescribeShards(req *kmsg.DescribeLogDirsRequest) { req.UnknownTags.Set(kafka.TagByShard, nil) }

// RequestTraffic makes req ask for the traffic of each replica, and the HeldSpace of each directory.
func RequestTraffic(req *kmsg.DescribeLogDirsRequest) { req.UnknownTags.Set(kafka.TagDetails, nil) }

// Traffic returns the traffic of a replica, or zero if the broker has not reported it.
func Traffic(p *kmsg.DescribeLogDirsResponseDirTopicPartition) event.Traffic {
	return *cmp.Or(details[*event.Traffic](&p.UnknownTags), &event.Traffic{})
}

// HeldSpace returns the space that a directory holds besides its segments. The sizes are -1 if they are not reported.
func HeldSpace(d *kmsg.DescribeLogDirsResponseDir) event.HeldSpace {
	return *cmp.Or(details[*event.HeldSpace](&d.UnknownTags), &event.HeldSpace{Preallocated: -1, Reserved: -1})
}

func decodeDescribeLogDirs(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DescribeLogDirsRequest)
	body := &event.DescribeLogDirs{All: req.Topics == nil}
	_, body.ByShard = tagged(&req.UnknownTags, kafka.TagByShard, 0)
	for _, topic := range req.Topics {
		body.Partitions = appendPartitions(body.Partitions, topic.Topic, topic.Partitions)
	}
	return body, nil
}

func encodeDescribeLogDirs(a *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp, items := as[*event.DescribeLogDirsReply](p, reply), response(p, kmsg.NewPtrDescribeLogDirsResponse), 0
	resp.ErrorCode = int16(r.Code)
	_, traffic := tagged(&p.request.(*kmsg.DescribeLogDirsRequest).UnknownTags, kafka.TagDetails, 0)
	for _, from := range r.Dirs {
		to := kmsg.NewDescribeLogDirsResponseDir()
		to.Dir, to.ErrorCode, to.Topics = from.Path, int16(from.Code), sizesByTopic(from.Replicas, traffic)
		to.IsCordoned = from.Cordoned
		if traffic {
			setDetails(&to.UnknownTags, &from.Held)
		}
		if a.host != nil && from.Code == event.CodeNone {
			to.UsableBytes, to.TotalBytes = a.host.DirSpace(from.Path)
		}
		resp.Dirs, items = append(resp.Dirs, to), items+1+len(from.Replicas)
	}
	return p.reply(resp, items)
}

// sizesByTopic sorts replicas in place and groups them.
func sizesByTopic(replicas []event.ReplicaSize, traffic bool) (topics []kmsg.DescribeLogDirsResponseDirTopic) {
	slices.SortFunc(replicas, func(a, b event.ReplicaSize) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Partition, b.Partition))
	})
	for i, r := range replicas {
		if i == 0 || r.Name != replicas[i-1].Name {
			topics = append(topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: r.Name})
		}
		t := &topics[len(topics)-1]
		p := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: r.Partition, Size: r.Bytes, IsFuture: r.Future}
		if traffic {
			setDetails(&p.UnknownTags, &replicas[i].Traffic)
		}
		t.Partitions = append(t.Partitions, p)
	}
	return topics
}
