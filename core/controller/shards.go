package controller

import (
	"cmp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// shardChooser chooses the shards of the new replicas of one decision. Its maps are never iterated.
type shardChooser struct {
	im     *metadata.Image
	loads  map[event.NodeID][]int // replicas by shard; counted on first use
	leads  map[shardID]int        // the preferred leaders that this decision has added
	chosen map[replicaID]event.UUID
}

type replicaID struct {
	tp   event.TP
	node event.NodeID
}

type shardID struct {
	node  event.NodeID
	shard int
}

func newShardChooser(im *metadata.Image) *shardChooser {
	return &shardChooser{
		im: im, loads: map[event.NodeID][]int{}, leads: map[shardID]int{}, chosen: map[replicaID]event.UUID{},
	}
}

// AssignShards completes the records of a decision on im, in place: it chooses a shard for each new replica on a broker
// where metadata.HashShard would ignore an added shard, or could select a cordoned or offline one (C-20).
func AssignShards(im *metadata.Image, records []metadata.Record) {
	c := newShardChooser(im)
	for _, r := range records {
		switch r := r.(type) {
		case *metadata.PartitionRecord:
			c.assign(event.TP{Topic: r.Topic, Partition: r.Partition}, r.Replicas, r.Directories)
		case *metadata.PartitionChangeRecord:
			c.assign(event.TP{Topic: r.Topic, Partition: r.Partition}, r.Replicas, r.Directories)
		}
	}
}

// assign sets the directories of those replicas that tp does not have yet.
func (c *shardChooser) assign(tp event.TP, replicas []event.NodeID, directories []event.UUID) {
	for i, n := range replicas {
		b := c.im.Broker(n)
		if _, pinned := (&metadata.Partition{Replicas: replicas, Directories: directories}).AssignedShard(n); pinned {
			continue // self-healing has chosen a disk with room
		}
		if _, p := c.im.StoredPartition(tp); p != nil && slices.Contains(p.Replicas, n) {
			continue
		}
		open := ShardChoices(c.im, b)
		if len(open) == 0 {
			continue
		}
		id := replicaID{tp, n}
		if c.chosen[id].IsZero() {
			c.chosen[id] = metadata.ShardDirectory(c.choose(b, open, tp, i == 0))
		}
		directories[i] = c.chosen[id]
	}
}

// ShardChoices returns the shards among which the controller chooses for a new replica on b, or nil if it leaves that
// to metadata.HashShard. b may be nil.
func ShardChoices(im *metadata.Image, b *metadata.Broker) []int {
	if b == nil || b.Layout == nil {
		return nil
	}
	open := im.OpenShards(b)
	if mutant.Enabled(mutant.CordonIgnored) {
		open = nil
	}
	if len(open) == b.ShardCount() && b.Layout.Hashed == 0 && len(b.Offline) == 0 {
		return nil
	}
	return open
}

// choose counts a new replica of tp in one of the candidates, and returns that shard. It prefers one that is online,
// then the directory with the fewest replicas, as Kafka does, and then the shard with the fewest. Among those that
// have nearly as few, it takes the shard that other brokers use for tp, which saves connections, or else spreads the
// leaders.
func (c *shardChooser) choose(b *metadata.Broker, candidates []int, tp event.TP, leader bool) uint8 {
	if online := slices.DeleteFunc(slices.Clone(candidates), b.IsShardOffline); len(online) > 0 {
		candidates = online
	}
	load := c.load(b)
	inDir := make([]int, len(load))
	for _, d := range b.Layout.Dirs {
		total := 0
		for _, shard := range d.Shards {
			total += load[shard]
		}
		for _, shard := range d.Shards {
			inDir[shard] = total
		}
	}
	best := slices.MinFunc(candidates, func(x, y int) int { return cmp.Or(inDir[x]-inDir[y], load[x]-load[y]) })
	isNear := func(n, least int) bool { return n <= least+least/4 }
	near := slices.DeleteFunc(slices.Clone(candidates), func(shard int) bool {
		return !isNear(inDir[shard], inDir[best]) || !isNear(load[shard], load[best])
	})
	if usual := int(metadata.HashShard(tp, b.ShardCount())); slices.Contains(near, usual) {
		best = usual
	} else if leader {
		best = slices.MinFunc(near, func(x, y int) int {
			return cmp.Or(c.leads[shardID{b.Node, x}]-c.leads[shardID{b.Node, y}], inDir[x]-inDir[y], load[x]-load[y])
		})
	}
	if leader {
		c.leads[shardID{b.Node, best}]++
	}
	load[best]++
	return uint8(best)
}

// load returns the number of replicas in each shard of b.
func (c *shardChooser) load(b *metadata.Broker) []int {
	if load := c.loads[b.Node]; load != nil {
		return load
	}
	load := make([]int, b.ShardCount())
	for t := range c.im.StoredTopics() {
		for p := range t.Partitions() {
			if future, moving := p.FutureShard(b.Node); moving && int(future) < len(load) {
				load[future]++
			} else if slices.Contains(p.Replicas, b.Node) {
				load[b.ShardOf(t.ID, p)]++
			}
		}
	}
	c.loads[b.Node] = load
	return load
}

// MoveReplicas handles an AlterReplicaLogDirs request that broker from received (KIP-113). A replica that moves stays
// as it is, while a future replica in the new shard fetches the log. Naming its present directory cancels the move.
func (c *Controller) MoveReplicas(
	im *metadata.Image, from event.NodeID, req *event.AlterReplicaLogDirs,
) (records []metadata.Record, reply *event.AlterReplicaLogDirsReply) {
	reply = &event.AlterReplicaLogDirsReply{Codes: make([]event.Code, len(req.Replicas))}
	b, chooser, budget := im.Broker(from), newShardChooser(im), c.cfg.MaxBytes
	if b == nil || b.Layout == nil {
		reply.Fail(event.Failure{Code: event.CodeReplicaNotAvailable})
		return nil, reply
	}
	for i, r := range req.Replicas {
		changes, code := moveReplica(im, chooser, b, r)
		if encodedSize(changes) > budget {
			changes, code = nil, event.CodeReplicaNotAvailable // Kafka's tool retries it
		}
		reply.Codes[i] = code
		if len(changes) > 0 {
			budget -= encodedSize(changes)
			im, records = Draft(im, changes), append(records, changes...)
		}
	}
	return records, reply
}

// moveReplica returns the record that starts, redirects or cancels the move of a replica of b, if one is needed.
func moveReplica(
	im *metadata.Image, chooser *shardChooser, b *metadata.Broker, r event.ReplicaLogDir,
) ([]metadata.Record, event.Code) {
	dir, shards := shardsAt(b.Layout, strings.TrimSuffix(r.Path, "/"))
	online := slices.DeleteFunc(slices.Clone(shards), b.IsShardOffline)
	t, p, unknown := partitionNamed(im, r.PartitionNamed)
	hosted := unknown == nil && slices.Contains(p.Replicas, b.Node)
	switch {
	case len(shards) == 0:
		return nil, event.CodeLogDirNotFound
	case len(online) == 0:
		return nil, event.CodeKafkaStorageError
	case hosted && dropsLastCopy(b, p, online):
		return nil, event.CodeReplicaNotAvailable
	case hosted && slices.Contains(online, int(b.ShardOf(t.ID, p))):
		if _, moving := p.FutureShard(b.Node); !moving {
			return nil, event.CodeNone
		}
		stay := metadata.ShardDirectory(b.ShardOf(t.ID, p))
		return []metadata.Record{newPartitionChange(im.MinISR(), t, p).setDirectory(b.Node, stay)}, event.CodeNone
	case im.IsDirCordoned(b.Node, dir):
		return nil, event.CodeInvalidReplicaAssignment
	case !hosted:
		return nil, event.CodeReplicaNotAvailable
	case len(p.Replicas) == 1:
		return nil, event.CodePolicyViolation
	}
	if future, moving := p.FutureShard(b.Node); moving && slices.Contains(online, int(future)) {
		return nil, event.CodeNone
	}
	move := metadata.MovingDirectory(b.ShardOf(t.ID, p), chooser.choose(b, online, t.TP(p.Number), false))
	return []metadata.Record{newPartitionChange(im.MinISR(), t, p).setDirectory(b.Node, move)}, event.CodeNone
}

// setDirectory returns the record of s with another directory for the replica of n. It starts a leader epoch, so that
// the leader never takes the progress of one shard for that of another.
func (s *partitionChange) setDirectory(n event.NodeID, directory event.UUID) metadata.Record {
	s.bumpLeaderEpoch = true
	change := s.buildRecord()
	if change.ISR != nil || change.ELR != nil {
		invariant.Violated("C-21: moving the replica of %s on broker %d leaves ISR %v and ELR %v",
			s.topic.TP(s.old.Number), n, s.isr, s.elr)
	}
	change.Directories = make([]event.UUID, len(s.old.Replicas))
	copy(change.Directories, s.old.Directories)
	change.Directories[slices.Index(s.old.Replicas, n)] = directory
	return change
}

// validateSwitch checks that the future replica that the leader has seen in sync is still running.
func validateSwitch(im *metadata.Image, p *metadata.Partition, future event.ISRMember) event.Code {
	shard, moving := p.FutureShard(future.Node)
	switch b := im.Broker(future.Node); {
	case !moving:
		return event.CodeInvalidRequest
	case !b.IsActive() || b.Epoch != future.BrokerEpoch || b.IsShardOffline(int(shard)),
		im.HasDiverged(p, future.Node):
		return event.CodeIneligibleReplica
	}
	return event.CodeNone
}

// switchToFuture returns the record that replaces the replica of n with its future replica, which has every committed
// record and so takes its place in the ISR or ELR.
func (s *partitionChange) switchToFuture(n event.NodeID) metadata.Record {
	shard, _ := s.old.FutureShard(n)
	return s.setDirectory(n, metadata.ShardDirectory(shard))
}

// shardsAt returns the shards that path names, which is that of a directory or of one shard, and their directory.
func shardsAt(l *event.Layout, path string) (dir string, shards []int) {
	for i := range l.Dirs {
		d := &l.Dirs[i]
		if d.Path == path {
			return d.Path, d.Shards
		}
		if at := slices.IndexFunc(d.Shards, func(shard int) bool { return d.ShardPath(shard) == path }); at >= 0 {
			return d.Path, d.Shards[at : at+1]
		}
	}
	return "", nil
}

// checkCordonChange validates cordoned.log.dirs among the changes to the broker resource with the given name.
func checkCordonChange(im *metadata.Image, name string, changes []metadata.Record) *rejection {
	for _, change := range changes {
		r, ok := change.(*metadata.ConfigRecord)
		if !ok || r.Key != metadata.CordonedDirs || r.Null {
			continue
		}
		b := brokerNamed(im, name)
		if b == nil {
			return reject(event.CodeInvalidRequest, "%s cannot be a cluster default: name a broker.", r.Key)
		}
		var paths []string
		for i := 0; b.Layout != nil && i < len(b.Layout.Dirs); i++ {
			paths = append(paths, b.Layout.Dirs[i].Path)
		}
		if reason := metadata.CheckCordoned(r.Value, paths); reason != "" {
			return &rejection{event.CodeInvalidRequest, reason}
		}
	}
	return nil
}

// trimSlashes removes the trailing slashes from a list of paths. log.dirs may have them, but registered paths do not.
func trimSlashes(list string) string {
	paths := strings.Split(list, ",")
	for i, path := range paths {
		paths[i] = cmp.Or(strings.TrimRight(path, "/ "), path)
	}
	return strings.Join(paths, ",")
}
