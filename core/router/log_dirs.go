package router

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// logDirsWait is a DescribeLogDirs request waiting for all shards.
type logDirsWait struct {
	gather
	result event.DescribeLogDirsReply
}

func (rt *Router) describeLogDirs(t event.RequestID, req *event.DescribeLogDirs, out *event.Buf) {
	out.Touch(len(req.Partitions))
	parts := make([]*event.ShardDescribeSizes, rt.cfg.Shards)
	for i := range parts {
		parts[i] = &event.ShardDescribeSizes{All: req.All}
	}
	for _, p := range req.Partitions {
		at, deleted := rt.locateDeleted(p.Name, p.Partition)
		if !deleted {
			at = rt.locateReplica(p.Name, event.UUID{}, p.Partition)
		}
		if at.code == event.CodeNone {
			parts[at.shard].TP = append(parts[at.shard].TP, at.tp)
		}
	}
	w := &logDirsWait{}
	w.gather = gather{requestID: t, reply: &w.result}
	for _, d := range rt.cfg.LogDirs {
		described := event.LogDirDescription{Path: d.Path}
		if d.Offline != "" {
			described.Code = event.CodeKafkaStorageError
		}
		w.result.Dirs = append(w.result.Dirs, described)
	}
	scatter(rt, w, &w.gather, parts, out)
}

func (w *logDirsWait) onDescribed(rt *Router, ev *event.Event, m *event.ShardDescribedSizes, out *event.Buf) {
	d := &w.result.Dirs[rt.logDirOf(int(ev.From.Index))]
	d.Replicas = append(d.Replicas, m.Replicas...)
	if m.Failed {
		d.Code = event.CodeKafkaStorageError
	}
	w.shards--
	if w.shards == 0 {
		rt.finish(w.requestID, w.reply, out)
	}
}

// logDirOf returns the index of the directory that holds a shard.
func (rt *Router) logDirOf(shard int) int {
	return slices.IndexFunc(rt.cfg.LogDirs, func(d event.LogDir) bool { return slices.Contains(d.Shards, shard) })
}

// alterReplicaLogDirs accepts only the directory that a replica is in, because its shard determines that. Kafka's
// reassignment tool retries REPLICA_NOT_AVAILABLE until the replica exists.
func (rt *Router) alterReplicaLogDirs(req *event.AlterReplicaLogDirs) *event.AlterReplicaLogDirsReply {
	codes := make([]event.Code, len(req.Replicas))
	for i, r := range req.Replicas {
		path := strings.TrimSuffix(r.Path, "/")
		dir := slices.IndexFunc(rt.cfg.LogDirs, func(d event.LogDir) bool { return d.Path == path })
		switch at := rt.locateReplica(r.Name, event.UUID{}, r.Partition); {
		case dir < 0:
			codes[i] = event.CodeLogDirNotFound
		case rt.cfg.LogDirs[dir].Offline != "":
			codes[i] = event.CodeKafkaStorageError
		case at.code != event.CodeNone:
			codes[i] = event.CodeReplicaNotAvailable
		case rt.logDirOf(at.shard) != dir:
			codes[i] = event.CodePolicyViolation
		}
	}
	return &event.AlterReplicaLogDirsReply{Codes: codes}
}
