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
	dirOf  []int // by shard: index into result.Dirs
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
			_, stored := rt.image.StoredPartition(at.tp)
			if future, moving := stored.FutureShard(rt.cfg.Node); moving {
				parts[future].TP = append(parts[future].TP, at.tp)
			}
		}
	}
	w := &logDirsWait{dirOf: make([]int, rt.cfg.Shards)}
	w.gather = gather{requestID: t, reply: &w.result}
	for _, d := range rt.cfg.LogDirs {
		described := event.LogDirDescription{Path: d.Path, Cordoned: rt.image.IsDirCordoned(rt.cfg.Node, d.Path)}
		if d.Offline != "" {
			described.Code = event.CodeKafkaStorageError
		}
		for _, shard := range d.Shards {
			w.dirOf[shard] = len(w.result.Dirs)
			if req.ByShard {
				described.Path = d.ShardPath(shard)
				w.result.Dirs = append(w.result.Dirs, described)
			}
		}
		if !req.ByShard {
			w.result.Dirs = append(w.result.Dirs, described)
		}
	}
	scatter(rt, w, &w.gather, parts, out)
}

func (w *logDirsWait) onDescribed(rt *Router, ev *event.Event, m *event.ShardDescribedSizes, out *event.Buf) {
	d := &w.result.Dirs[w.dirOf[ev.From.Index]]
	d.Replicas = append(d.Replicas, m.Replicas...)
	d.Held.Preallocated += m.Held.Preallocated
	d.Held.Reserved += m.Held.Reserved
	if m.Failed {
		d.Code = event.CodeKafkaStorageError
	}
	w.shards--
	if w.shards == 0 {
		rt.finish(w.requestID, w.reply, out)
	}
}

// alterReplicaLogDirs passes req to the controller, which can move replicas once this broker has registered its layout.
// Until then it accepts only the directory that a replica is in.
func (rt *Router) alterReplicaLogDirs(
	now event.Time, t event.RequestID, req *event.AlterReplicaLogDirs, out *event.Buf,
) {
	if me := rt.image.Broker(rt.cfg.Node); me != nil && me.Layout != nil {
		rt.sendToController(now, t, req, out)
		return
	}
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
		case !slices.Contains(rt.cfg.LogDirs[dir].Shards, at.shard):
			codes[i] = event.CodePolicyViolation
		}
	}
	out.Reply(t, &event.AlterReplicaLogDirsReply{Codes: codes})
}
