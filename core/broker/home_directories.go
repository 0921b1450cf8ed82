package broker

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/lifecycle"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/store"
)

// directories are the ids of the stores of this broker, home's first, then the shards' by number: what a registration
// says, and what the next start compares.
func (h *home) directories() []event.UUID {
	ids := []event.UUID{h.store.Hard().Directory}
	for _, ready := range h.ready {
		ids = append(ids, ready.Directory)
	}
	return ids
}

// stranger says why the stores that were found do not belong together (WAL8), "" if they do. A store that was lost comes
// back as an empty one with another id: registering it would turn a lost disk into partitions without records, and home
// without a past would take every partition of the shards for a stray.
func (h *home) stranger() string {
	me := h.image.Broker(h.node)
	if me == nil {
		for i, ready := range h.ready {
			if len(ready.Found) > 0 {
				return fmt.Sprintf("shard-%d holds %d partitions that the metadata in home does not know: home is missing, or of "+
					"another broker. Put back the home folder that belongs to this data directory", i, len(ready.Found))
			}
		}
		return ""
	}
	if h.wiped(me) {
		return ""
	}
	set := h.store.Hard().Set // of another number of shards than at first: its ids follow from it, and a registration may not say them yet
	if n := lifecycle.Shards(me); set.IsZero() && n != h.shards {
		return otherShards(n, h.shards)
	}
	for i, id := range h.directories() {
		if i > 0 && !set.IsZero() {
			if id == store.SetDirectory(set, i-1) {
				continue
			}
		} else if slices.Contains(me.Directories, id) {
			continue
		}
		if i == 0 {
			return "home is not the folder that this broker was registered with. Put back the home folder that belongs to " +
				"this data directory"
		}
		return fmt.Sprintf("shard-%d is missing, or of another data directory: it was made anew, and what this broker acknowledged "+
			"there is not in it. Put back the shard-%d folder that belongs to this data directory", i-1, i-1)
	}
	return h.outdated()
}

// wiped reports whether this broker comes back with nothing: home and all shards are new. In a cluster that is a broker like any other, which
// has lost its records, and the controller takes it for one. Who is alone has lost its metadata as well, and is not seen here.
func (h *home) wiped(me *metadata.Broker) bool {
	for i, id := range h.directories() {
		if slices.Contains(me.Directories, id) || i > 0 && len(h.ready[i-1].Found) > 0 {
			return false
		}
	}
	return true
}

// OlderShard says why shard i, whose hard state is its, is an older copy of itself, "" if home does not show that it is (K-8). It has to
// be asked before the shard is opened: that begins another life, and after a few refused starts it would have caught up.
func OlderShard(home, its *store.Hard, i int) string {
	if i >= len(home.Lives) || its.Super.Incarnation >= home.Lives[i] {
		return ""
	}
	return fmt.Sprintf("shard-%d is an older copy: it ends with its life %d, and home knows of its life %d. Put back the shard-%d folder that "+
		"belongs to this data directory", i, its.Super.Incarnation, home.Lives[i], i)
}

// outdated says why home is an older copy of itself, "" if nothing shows that it is (K-7). It has to be asked before a registration raises
// the epochs: after a few refused starts they would have caught up with the logs, and home would be believed.
func (h *home) outdated() string {
	for i, ready := range h.ready {
		for _, found := range ready.Found {
			if reason := OlderHome(h.image, i, found); reason != "" {
				return reason
			}
		}
	}
	return ""
}

// OlderHome says why home, whose metadata is im, is an older copy of itself, "" if a log that was found in shard i does not show that it is
// (K-7). Its metadata would grant leader epochs a second time, and have the shards remove every topic that was created since.
func OlderHome(im *metadata.Image, i int, found event.FoundLog) string {
	t, p := im.Partition(found.TP)
	if p == nil || found.Epoch <= p.LeaderEpoch {
		return ""
	}
	return fmt.Sprintf("home is an older copy: in shard-%d, partition %d of topic %s was led in epoch %d, and home knows of "+
		"none after %d. Put back the home folder that belongs to this data directory", i, found.TP.Partition, t.Name, found.Epoch, p.LeaderEpoch)
}

// otherShards refuses a directory of another number of shards (K-6): its partitions would be sought where they are not.
func otherShards(was, is int) string {
	return fmt.Sprintf("the data directory was used with %d shards, this broker has %d. Start with num.shards=%d", was, is, was)
}
