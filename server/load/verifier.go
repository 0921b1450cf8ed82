package load

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// A Verifier checks the hash chains described in the package documentation. It must be given every record of its
// partitions in offset order. Its error counters count groups, or single records within a group.
type Verifier struct {
	Records int64 // records checked

	Lost       int64 // missing
	Duplicated int64 // present more than once
	Reordered  int64 // present, but after later ones
	Altered    int64 // content differs from what was sent
	Unexpected int64 // chains that no known producer wrote

	Findings []string // descriptions of the first few problems

	partitions map[int32]*partitionCheck
	chains     map[chainKey]*chainCheck
}

// maxFindings limits Findings, but not the counters.
const maxFindings = 20

type chainKey struct {
	producer  uint32
	partition int32
}

// chainCheck is the verification state of one chain.
type chainCheck struct {
	key       chainKey
	next      uint64 // expected group number
	hash      uint64 // hash of the earlier groups
	hashKnown bool
	missing   map[uint64]bool // skipped groups
	closed    bool
	groups    uint64 // group count from the end marker
}

// partitionCheck is the state of the group currently being read in a partition.
type partitionCheck struct {
	chain        *chainCheck
	number       uint64 // group number
	size         uint32
	next         uint32 // expected record index
	link         uint32 // link of the previous record
	linkKnown    bool
	skipped      map[uint32]bool // skipped record indexes
	extendsChain bool            // the group advances its chain and extends the hash
	orphan       bool            // the head is missing; size comes from the other records
	parent       uint32          // the producer of an orphan
}

// NewVerifier returns an empty Verifier.
func NewVerifier() *Verifier {
	return &Verifier{partitions: map[int32]*partitionCheck{}, chains: map[chainKey]*chainCheck{}}
}

// OK reports whether no problem has been found so far.
func (v *Verifier) OK() bool {
	return v.Lost+v.Duplicated+v.Reordered+v.Altered+v.Unexpected == 0
}

// Chains returns the number of chains seen.
func (v *Verifier) Chains() int { return len(v.chains) }

func (v *Verifier) addFinding(count *int64, n int64, format string, args ...any) {
	*count += n
	if len(v.Findings) < maxFindings {
		v.Findings = append(v.Findings, fmt.Sprintf(format, args...))
	}
}

// Record checks p, the value of the partition's next record.
func (v *Verifier) Record(partition int32, offset int64, p []byte) {
	v.Records++
	at := v.partitions[partition]
	if at == nil {
		at = &partitionCheck{}
		v.partitions[partition] = at
	}
	r := value(p)
	switch {
	case !r.hasHeader():
		v.addFinding(&v.Altered, 1, "altered: partition %d, offset %d: %d-byte value was not written by this benchmark",
			partition, offset, len(p))
		at.linkKnown = false
		at.next++
	case r.isHead():
		v.endGroup(at)
		v.checkHead(at, partition, offset, r)
	default:
		v.checkContinuation(at, partition, offset, r)
	}
}

// reportGap records that offsets [from, to) are missing.
func (v *Verifier) reportGap(partition int32, from, to int64) {
	v.addFinding(&v.Lost, to-from, "lost: partition %d: offsets %d to %d", partition, from, to-1)
}

// checkHead checks the first record of a group, or an end marker.
func (v *Verifier) checkHead(at *partitionCheck, partition int32, offset int64, r value) {
	key := chainKey{r.producer(), partition}
	c := v.chains[key]
	if c == nil {
		c = &chainCheck{key: key, hashKnown: true}
		v.chains[key] = c
	}
	*at = partitionCheck{chain: c, size: r.size(), next: 1, link: r.link(), linkKnown: true}
	if r.link() != r.linkAfter(0) {
		v.addFinding(&v.Altered, 1, "altered: partition %d, offset %d: checksum mismatch in %s",
			partition, offset, c.name(c.next))
	}
	if r.flags()&flagEnd != 0 {
		v.checkEndMarker(c, offset, r)
		return
	}
	number := r.sequence()
	cyclic := r.flags()&flagCyclic != 0
	if cyclic {
		number = c.unwrapSequence(number, max(1, r.chain()))
	}
	at.number = number
	fits := true
	switch {
	case number == c.next:
		fits = cyclic || !c.hashKnown || r.chain() == c.hash
		if !fits {
			v.addFinding(&v.Altered, 1, "altered: partition %d, offset %d: hash mismatch in the records before %s",
				partition, offset, c.name(number))
		}
	case number > c.next:
		v.markMissing(c, number, offset)
	case c.missing[number]:
		delete(c.missing, number)
		v.Lost--
		v.addFinding(&v.Reordered, 1, "reordered: partition %d, offset %d: %s appears after later groups",
			partition, offset, c.name(number))
		return
	default:
		v.addFinding(&v.Duplicated, 1, "duplicated: partition %d, offset %d: %s", partition, offset, c.name(number))
		return
	}
	// After a mismatch either hash could be the wrong one, so resynchronize on the next group.
	c.next, c.hash, c.hashKnown, at.extendsChain = number+1, r.chain(), !cyclic && fits, true
}

// markMissing counts groups [c.next, number) as lost. Any that appears later is recounted as reordered.
func (v *Verifier) markMissing(c *chainCheck, number uint64, offset int64) {
	v.addFinding(&v.Lost, int64(number-c.next), "lost: partition %d, before offset %d: %s to %d",
		c.key.partition, offset, c.name(c.next), number-1)
	if c.missing == nil {
		c.missing = map[uint64]bool{}
	}
	for n := c.next; n < number && len(c.missing) < 1<<16; n++ {
		c.missing[n] = true
	}
}

// checkEndMarker compares the chain with the count and hash in its end marker.
func (v *Verifier) checkEndMarker(c *chainCheck, offset int64, r value) {
	if c.closed {
		v.addFinding(&v.Duplicated, 1, "duplicated: partition %d, offset %d: end marker of producer %d",
			c.key.partition, offset, c.key.producer)
		return
	}
	c.closed, c.groups = true, r.sequence()
	switch {
	case c.next < c.groups:
		v.markMissing(c, c.groups, offset)
		c.next = c.groups
	case c.next > c.groups:
		v.addFinding(&v.Duplicated, int64(c.next-c.groups),
			"duplicated: partition %d, offset %d: producer %d sent %d groups, found %d",
			c.key.partition, offset, c.key.producer, c.groups, c.next)
	case c.hashKnown && r.chain() != c.hash:
		v.addFinding(&v.Altered, 1, "altered: partition %d, offset %d: hash mismatch at the end marker of producer %d",
			c.key.partition, offset, c.key.producer)
	}
}

// checkContinuation checks a record other than the head of its group.
func (v *Verifier) checkContinuation(at *partitionCheck, partition int32, offset int64, r value) {
	c := at.chain
	if c == nil || r.producer() != c.key.producer || r.size() != at.size || r.index() >= at.size {
		if !at.orphan || at.parent != r.producer() || at.size != r.size() {
			v.endGroup(at)
			*at = partitionCheck{orphan: true, parent: r.producer(), size: r.size()}
			v.addFinding(&v.Lost, 1, "lost: partition %d, before offset %d: the first record of a group of producer %d",
				partition, offset, r.producer())
		}
		return // the next head reports the whole group as lost
	}
	index := r.index()
	switch {
	case index > at.next:
		v.addFinding(&v.Lost, int64(index-at.next), "lost: partition %d, before offset %d: records %d to %d of %s",
			partition, offset, at.next, index-1, c.name(at.number))
		if at.skipped == nil {
			at.skipped = map[uint32]bool{}
		}
		for n := at.next; n < index; n++ {
			at.skipped[n] = true
		}
		at.linkKnown = false
	case at.skipped[index]:
		delete(at.skipped, index)
		v.Lost--
		v.addFinding(&v.Reordered, 1, "reordered: partition %d, offset %d: record %d of %s appears after later records",
			partition, offset, index, c.name(at.number))
		return
	case index < at.next:
		v.addFinding(&v.Duplicated, 1, "duplicated: partition %d, offset %d: record %d of %s",
			partition, offset, index, c.name(at.number))
		return
	}
	if at.linkKnown && r.link() != r.linkAfter(at.link) {
		v.addFinding(&v.Altered, 1, "altered: partition %d, offset %d: checksum mismatch in record %d of %s",
			partition, offset, index, c.name(at.number))
	}
	at.next, at.link, at.linkKnown = index+1, r.link(), true
}

// endGroup finishes the current group, if any.
func (v *Verifier) endGroup(at *partitionCheck) {
	c := at.chain
	if c == nil {
		return
	}
	if at.next < at.size {
		v.addFinding(&v.Lost, int64(at.size-at.next), "lost: partition %d: records %d to %d of %s",
			c.key.partition, at.next, at.size-1, c.name(at.number))
	}
	if c.hashKnown && at.extendsChain {
		if at.next == at.size {
			c.hash = mix(c.hash, at.number, at.link)
		} else {
			c.hashKnown = false
		}
	}
	at.chain = nil
}

// Finish checks that every chain is complete and has an end marker. wrote lists the acknowledged chains, which must
// match exactly, or is nil if they are unknown. Finish must be called only once.
func (v *Verifier) Finish(wrote []Chain) {
	for _, at := range v.partitions {
		v.endGroup(at)
	}
	keys := slices.SortedFunc(maps.Keys(v.chains), func(a, b chainKey) int {
		return cmp.Or(cmp.Compare(a.partition, b.partition), cmp.Compare(a.producer, b.producer))
	})
	known := map[chainKey]bool{}
	for _, w := range wrote {
		key := chainKey{w.Producer, w.Partition}
		known[key] = true
		c := v.chains[key]
		switch {
		case c == nil && w.Groups > 0:
			v.addFinding(&v.Lost, int64(w.Groups), "lost: partition %d: all %d groups of producer %d",
				w.Partition, w.Groups, w.Producer)
		case c != nil && !c.closed && c.next < w.Groups:
			v.addFinding(&v.Lost, int64(w.Groups-c.next), "lost: partition %d: %s to %d",
				w.Partition, c.name(c.next), w.Groups-1)
		case c != nil && c.closed && c.groups != w.Groups:
			v.addFinding(&v.Altered, 1,
				"altered: partition %d: end marker of producer %d counts %d groups, but %d were acknowledged",
				w.Partition, w.Producer, c.groups, w.Groups)
		}
	}
	for _, key := range keys {
		c := v.chains[key]
		if wrote != nil && !known[key] {
			v.addFinding(&v.Unexpected, 1,
				"unexpected: partition %d: producer %d wrote nothing to it, but %d groups were found",
				key.partition, key.producer, c.next)
		}
		if !c.closed {
			v.addFinding(&v.Lost, 1,
				"lost: partition %d: end marker of producer %d, and any acknowledged records from %s on",
				key.partition, key.producer, c.name(c.next))
		}
	}
}

// name describes a group for messages.
func (c *chainCheck) name(number uint64) string {
	return fmt.Sprintf("group %d of producer %d", number, c.key.producer)
}

// unwrapSequence returns the first group number from c.next on that equals rest modulo period. A match for the group
// just before c.next is treated as a duplicate of that group instead.
func (c *chainCheck) unwrapSequence(rest, period uint64) uint64 {
	ahead := (rest + period - c.next%period) % period
	if ahead == period-1 && period > 1 && c.next > 0 {
		return c.next - 1
	}
	return c.next + ahead
}

// Add merges the results of a finished verifier of other partitions into v.
func (v *Verifier) Add(other *Verifier) {
	v.Records += other.Records
	v.Lost += other.Lost
	v.Duplicated += other.Duplicated
	v.Reordered += other.Reordered
	v.Altered += other.Altered
	v.Unexpected += other.Unexpected
	v.Findings = append(v.Findings, other.Findings...)
	v.Findings = v.Findings[:min(len(v.Findings), maxFindings)]
	maps.Copy(v.chains, other.chains)
}

// HasPartition reports whether v has seen a record of the partition.
func (v *Verifier) HasPartition(partition int32) bool { return v.partitions[partition] != nil }
