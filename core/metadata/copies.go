package metadata

import (
	"cmp"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/wire"
)

// This file has the state that lets the clients of another cluster continue with a copy of its topics
// (docs/internals/design/recovery.md#cutover).

// MinProducerID is the lowest producer ID that a cluster allocates. Lower ones are left to clusters that count from 0,
// as Kafka does and builds before commit 1e2a1d89 did.
const MinProducerID = 1 << 40

// HasCopies reports whether a mirror or a restore has written any stored topic.
func (im *Image) HasCopies() bool { return im.copies > 0 }

// RemoteID returns the ID that names the objects of t in remote storage.
func (t *Topic) RemoteID() event.UUID { return cmp.Or(t.Copy.RemoteID, t.ID) }

// promoteTopic starts a leader epoch in every partition of a topic, with the same leaders.
func (e *Edit) promoteTopic(id event.UUID, epoch int32) {
	t := *e.im.StoredTopic(id)
	t.Copy.PromotedEpoch = cmp.Or(t.Copy.PromotedEpoch, epoch)
	t.Copy.MinEpoch = epoch
	for number := range t.Count() {
		p := *t.Partition(number)
		p.LeaderEpoch = max(p.LeaderEpoch+1, epoch)
		p.PartitionEpoch++
		t.partitions.put(e.token, number, &p)
	}
	e.putTopic(&t)
	e.touch(&t)
}

// The IDs of removed topics are kept in a Bloom filter of 64-bit words. Each ID sets some bits of one word.
const (
	removedWords = 1 << 14
	removedBits  = 5
)

// RemovedIDsRecord sets bits in the filter of removed topic IDs. Only snapshots have it: RemoveTopicRecord implies one.
type RemovedIDsRecord struct {
	Word int32
	Bits int64
}

// filterEntry returns the bits of a topic ID. They are stored, so the hash must not change.
func filterEntry(id event.UUID) *RemovedIDsRecord {
	hash := rand.New(0).Split(string(id[:])).Uint64()
	r := &RemovedIDsRecord{Word: int32(hash % removedWords)}
	hash /= removedWords
	for range removedBits {
		r.Bits |= 1 << (hash % 64)
		hash /= 64
	}
	return r
}

// MayHaveUsed reports whether a topic of this cluster has the given ID, or may have had it. It is wrong about fewer
// than 1 in 1,000 unused IDs until 30,000 topics have been removed.
func (im *Image) MayHaveUsed(id event.UUID) bool {
	entry := filterEntry(id)
	bits, _ := im.removedIDs.get(entry.Word)
	return bits&entry.Bits == entry.Bits || im.StoredTopic(id) != nil || im.IsPurging(id)
}

func (e *Edit) addRemovedIDs(r *RemovedIDsRecord) error {
	if r.Word < 0 || r.Word >= removedWords {
		return fmt.Errorf("the filter of removed topic IDs has no word %d", r.Word)
	}
	bits, _ := e.im.removedIDs.get(r.Word)
	e.im.removedIDs.put(e.token, r.Word, bits|r.Bits)
	return nil
}

const keyRemovedIDs = 10_101

func (*RemovedIDsRecord) apiKey() int16  { return keyRemovedIDs }
func (*RemovedIDsRecord) version() int16 { return 0 }

func (m *RemovedIDsRecord) encode(w *wire.Writer, _ int16) {
	w.Int32(m.Word)
	w.Int64(m.Bits)
	w.Tags()
}

func (m *RemovedIDsRecord) decode(r *wire.Reader, _ int16) {
	m.Word = r.Int32()
	m.Bits = r.Int64()
	r.SkipTags()
}
