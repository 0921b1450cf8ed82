// Package tiered verifies the objects of tiered storage, and restores topics from them. Unlike other administration it
// reads the object store itself, so it works without the cluster that wrote the objects.
package tiered

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/objectstore"
)

// maxManifestBytes limits what is read as a manifest.
const maxManifestBytes = 1 << 30

// Topic is a topic that was found in a store.
type Topic struct {
	ID         event.UUID
	Latest     *tier.Manifest // the most recently written one, for the name and the configuration
	Partitions []*Partition   // by number
	Deleted    bool           // it is in the trash of its cluster
}

// Partition is the content of a store for one partition.
type Partition struct {
	TP       event.TP
	Manifest *tier.Manifest // nil if it has none
	Ref      event.ObjectRef
	Sizes    map[string]int64 // of all its objects, by key
	// Problems say why a restore would lack records. Notes are remarks that need no action.
	Problems, Notes []string
}

// Scan finds the topics in a store, sorted by name; if names is empty, all that are not in the trash. Of several with
// the same name, it returns the one that was written last and prefers one that is not deleted, with a note on each of
// the others. An entry of names may also be a topic ID as it appears in keys, which selects that topic.
func Scan(ctx context.Context, store objectstore.Store, names []string) ([]*Topic, error) {
	dirs, err := store.Directories(ctx, "")
	if err != nil {
		return nil, err
	}
	found := map[string][]*Topic{}
	for _, dir := range dirs {
		id, err := hex.DecodeString(dir)
		if err != nil || len(id) != len(event.UUID{}) {
			continue
		}
		byID, wanted := slices.Contains(names, dir), names
		if byID {
			wanted = nil
		}
		t, err := scanTopic(ctx, store, event.UUID(id), wanted)
		if err != nil {
			return nil, err
		}
		if t == nil || t.Deleted && len(names) == 0 {
			continue
		}
		name := t.Latest.Topic
		if byID {
			name = dir
		}
		found[name] = append(found[name], t)
	}
	for _, name := range names {
		if found[name] == nil {
			return nil, fmt.Errorf("the store has no readable manifest of topic %q", name)
		}
	}
	var topics []*Topic
	for _, name := range slices.Sorted(maps.Keys(found)) {
		topics = append(topics, newest(found[name]))
	}
	slices.SortStableFunc(topics, func(a, b *Topic) int { return strings.Compare(a.Latest.Topic, b.Latest.Topic) })
	return topics, nil
}

// newest returns the topic that was written last, and adds a note about each of the others.
func newest(topics []*Topic) *Topic {
	candidates := slices.DeleteFunc(slices.Clone(topics), func(t *Topic) bool { return t.Deleted })
	if len(candidates) == 0 {
		candidates = topics
	}
	t := slices.MaxFunc(candidates, func(a, b *Topic) int { return cmp.Compare(a.Latest.Written, b.Latest.Written) })
	for _, other := range topics {
		if p := t.Partitions[0]; other != t {
			p.Notes = append(p.Notes, fmt.Sprintf("an older topic of this name was last written at %s: to select it, "+
				"give its ID %s in place of the name", time.UnixMilli(other.Latest.Written).UTC().Format(time.RFC3339),
				other.ID))
		}
	}
	return t
}

// scanTopic returns nil if the topic has no manifest, or is not wanted.
func scanTopic(ctx context.Context, store objectstore.Store, id event.UUID, names []string) (*Topic, error) {
	dirs, err := store.Directories(ctx, tier.TopicPrefix(id))
	if err != nil {
		return nil, err
	}
	t, found, count := &Topic{ID: id}, map[int32]*Partition{}, int32(0)
	for _, dir := range dirs {
		number, err := strconv.ParseUint(dir, 10, 20)
		if err != nil {
			continue
		}
		p, err := scanPartition(ctx, store, event.TP{Topic: id, Partition: int32(number)})
		if err != nil {
			return nil, err
		}
		found[p.TP.Partition] = p
		if len(p.Sizes) > 0 {
			count = max(count, p.TP.Partition+1)
		}
		if m := p.Manifest; m != nil && (t.Latest == nil || m.Written > t.Latest.Written) {
			t.Latest = new(*m)
			t.Latest.Topic, _ = metadata.SplitTrashName(m.Topic)
			t.Deleted = t.Latest.Topic != m.Topic
			if len(names) > 0 && !slices.Contains(names, t.Latest.Topic) {
				return nil, nil
			}
		}
	}
	if t.Latest == nil {
		return nil, nil
	}
	for n := range max(count, min(t.Latest.Partitions, 1<<20)) {
		if found[n] == nil {
			found[n] = &Partition{TP: event.TP{Topic: id, Partition: n}}
		}
		if p := found[n]; len(p.Sizes) == 0 {
			p.Notes = append(p.Notes, "it has no objects")
		}
		t.Partitions = append(t.Partitions, found[n])
	}
	return t, nil
}

func listPartition(ctx context.Context, store objectstore.Store, tp event.TP) (*Partition, error) {
	objects, err := store.List(ctx, tier.PartitionPrefix(tp), "", 0)
	p := &Partition{TP: tp, Sizes: map[string]int64{}}
	for _, o := range objects {
		p.Sizes[o.Key] = o.Size
	}
	return p, err
}

// scanPartition selects the newest manifest whose objects all exist. It need not be the committed one: every manifest
// extends the one that was committed when it was written, and lists only committed records. A newer one without any
// complete new segment is the late write of a deposed leader.
func scanPartition(ctx context.Context, store objectstore.Store, tp event.TP) (*Partition, error) {
	for attempt := 1; ; attempt++ {
		p, err := listPartition(ctx, store, tp)
		if err == nil {
			err = p.selectManifest(ctx, store)
		}
		if !errors.Is(err, objectstore.ErrNotFound) || attempt == 5 { // a running leader replaces its manifest
			return p, err
		}
	}
}

func (p *Partition) selectManifest(ctx context.Context, store objectstore.Store) error {
	var incomplete []string
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(p.Sizes))) {
		id, ok := tier.ParseKey(p.TP, key)
		if !ok || key != tier.ManifestKey(p.TP, id) {
			continue
		}
		data, err := read(ctx, store, key, min(p.Sizes[key], maxManifestBytes))
		if err != nil {
			return err
		}
		m, err := tier.DecodeManifest(data)
		if err != nil {
			p.Problems = append(p.Problems, fmt.Sprintf("object %s is corrupt: %v", key, err))
			continue
		}
		missing := p.missing(m.Segments...)
		if len(missing) == 0 && p.Manifest != nil && p.hasSegmentFrom(m.End()) {
			break // the newer manifest is damaged, and falling back would silently drop intact records
		}
		if p.Manifest == nil || len(missing) == 0 {
			p.Manifest, p.Ref = m, tier.RefTo(id, data)
		}
		if len(missing) == 0 && incomplete != nil {
			p.Notes = append(p.Notes, "a newer manifest is ignored, because "+incomplete[0])
		}
		if len(missing) == 0 {
			return nil
		} else if incomplete == nil {
			incomplete = missing
		}
	}
	p.Problems = append(p.Problems, incomplete...)
	if p.Manifest == nil && len(p.Sizes) > 0 {
		p.Problems = append(p.Problems, fmt.Sprintf("%s has %d objects but no manifest, which is lost unless the "+
			"first upload never finished", tier.PartitionPrefix(p.TP), len(p.Sizes)))
	}
	return nil
}

// hasSegmentFrom reports whether p.Manifest has a segment at or after offset whose objects are all listed.
func (p *Partition) hasSegmentFrom(offset int64) bool {
	return slices.ContainsFunc(p.Manifest.Segments, func(s tier.Segment) bool {
		return s.Base >= offset && len(p.missing(s)) == 0
	})
}

// missing describes the objects of segments that are not listed.
func (p *Partition) missing(segments ...tier.Segment) (problems []string) {
	for _, s := range segments {
		for _, key := range segmentKeys(p.TP, &s) {
			if _, listed := p.Sizes[key]; !listed {
				problems = append(problems, describe(&s, key, "is missing"))
			}
		}
	}
	return problems
}

func describe(s *tier.Segment, key, condition string) string {
	return fmt.Sprintf("object %s, with records among the offsets [%d, %d), %s", key, s.Base, s.End, condition)
}

// segmentKeys returns the keys of the index and the data objects of s.
func segmentKeys(tp event.TP, s *tier.Segment) []string {
	keys := []string{tier.IndexKey(tp, s.Index.ID)}
	for part := range s.Parts {
		keys = append(keys, tier.DataKey(tp, s.Index.ID, part))
	}
	return keys
}

func read(ctx context.Context, store objectstore.Store, key string, size int64) ([]byte, error) {
	data := make([]byte, size)
	n, err := store.Get(ctx, key, 0, data)
	return data[:n], err
}

// Owner returns the ID of the cluster that owns a store, or "" if none does.
func Owner(ctx context.Context, store objectstore.Store) (string, error) {
	data, err := read(ctx, store, tier.OwnerKey, 64)
	if errors.Is(err, objectstore.ErrNotFound) {
		return "", nil
	}
	return strings.TrimSpace(string(data)), err
}
