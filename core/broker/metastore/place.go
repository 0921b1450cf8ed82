package metastore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// Dir describes a usable data directory.
type Dir struct {
	Path string
	// Current is its metadata store, and SetAside the one that it had before. Either may be nil.
	Current, SetAside *store.Examination
	// Marked is set from a Mark step until the broker has registered.
	Marked bool
}

// Action is a durable change to one directory.
type Action uint8

// The actions.
const (
	SetAside Action = iota + 1 // Current replaces SetAside
	Delete                     // Current is deleted
	Restore                    // the mark is removed, and then SetAside becomes Current
	Mark                       // Marked is set
)

// Step is an action on the directory with index Dir.
type Step struct {
	Action Action
	Dir    int
	Reason string // for the log
}

// Options is what Place needs besides the directories.
type Options struct {
	// Vacant is the index of the directory for a new store.
	Vacant int
	// HasShards is set if a directory has a shard, and HasServed if one shows that the broker has been registered.
	HasShards, HasServed bool
	// Retry is set if the previous broker of this process has found no quorum with its replacement.
	Retry bool
}

// Replacement tells a broker how its metadata store relates to an earlier one.
type Replacement struct {
	Unconfirmed bool // it replaces another, and the broker has not registered with it
	CanRetry    bool // that one was set aside, and may be usable
}

// Placement is the result of Place.
type Placement struct {
	Steps       []Step          // in order
	Dir         int             // the index of the directory whose store the broker opens or creates
	Hard        store.HardState // of that store; zero for a new one
	Replacement Replacement
}

// Discard returns the action for a directory whose current store is damaged.
func Discard(d Dir) Action {
	if d.Marked && d.SetAside != nil {
		return Delete
	}
	return SetAside
}

// placer applies the steps that it plans to its own copy of the directories.
type placer struct {
	dirs  []Dir
	steps []Step
}

// Place selects the metadata store. It returns an error if only the operator can choose between two copies.
func Place(dirs []Dir, o Options) (Placement, error) {
	p := placer{dirs: slices.Clone(dirs)}
	for i, d := range dirs {
		if d.Current != nil && d.Current.Refusal != nil {
			p.add(Discard(d), i, d.Current.Refusal.Text)
		}
	}
	best, err := p.keepLatest()
	if err != nil {
		return Placement{}, err
	}
	if best >= 0 && p.dirs[best].isConfirmed() {
		return p.result(best, Replacement{}), nil
	}
	if earlier := p.latestSetAside(); earlier >= 0 && o.HasShards && p.shouldRestore(best, earlier, o.Retry) {
		if best >= 0 {
			p.add(Delete, best, "no quorum has confirmed it")
		}
		p.add(Restore, earlier, "no quorum has confirmed another copy")
		return p.result(earlier, Replacement{}), nil
	}
	if best < 0 {
		best = o.Vacant
	}
	// A store that had no cluster is no reason to wait for one. Otherwise the first start would never end.
	isEarlierCopy := func(d Dir) bool { return d.SetAside != nil && (p.dirs[best].Marked || !hadNoCluster(d.SetAside)) }
	canRetry := o.HasShards && slices.ContainsFunc(p.dirs, isEarlierCopy)
	unconfirmed := canRetry || o.HasServed
	if unconfirmed && !p.dirs[best].Marked {
		p.add(Mark, best, "")
	}
	return p.result(best, Replacement{Unconfirmed: unconfirmed, CanRetry: canRetry}), nil
}

// hadNoCluster reports whether the control files of a store prove that it has neither created nor joined a cluster.
func hadNoCluster(x *store.Examination) bool {
	return x.Refusal == nil && !x.Empty && x.Hard.Cluster.IsZero()
}

func (p *placer) result(dir int, r Replacement) Placement {
	result := Placement{Steps: p.steps, Dir: dir, Replacement: r}
	if x := p.dirs[dir].Current; x != nil {
		result.Hard = x.Hard
	}
	return result
}

// isConfirmed reports whether the broker may have registered with the current store. It saves the incarnations of its
// shards first, which is all that tells a replacement that was made before commit f60e09dc.
func (d Dir) isConfirmed() bool { return !d.Marked && len(d.Current.Hard.ShardIncarnations) > 0 }

func (p *placer) add(a Action, dir int, reason string) {
	p.steps = append(p.steps, Step{a, dir, reason})
	switch d := &p.dirs[dir]; a {
	case SetAside:
		d.Current, d.SetAside = nil, d.Current
	case Restore:
		*d = Dir{Path: d.Path, Current: d.SetAside}
	case Mark:
		d.Marked = true
	case Delete:
		confirmed := d.isConfirmed()
		d.Current = nil
		if confirmed || !slices.ContainsFunc(p.dirs, func(d Dir) bool { return cmp.Or(d.Current, d.SetAside) != nil }) {
			invariant.Violated("MP-1: the metadata store in %s is confirmed or the only one, but is deleted", d.Path)
		}
	}
}

// keepLatest leaves at most one current store, and returns its directory or -1. There are two if a disk returns after
// its store was replaced. Each has its own voter identity, so either would be safe, but only one has a vote.
func (p *placer) keepLatest() (best int, err error) {
	best = -1
	for i, d := range p.dirs {
		if d.Current != nil && (best < 0 || d.supersedes(p.dirs[best])) {
			best = i
		}
	}
	for i, d := range p.dirs {
		if d.Current == nil || i == best {
			continue
		}
		other, kept := &d.Current.Hard, &p.dirs[best].Current.Hard
		sameVoter := other.Directory == kept.Directory && !d.Current.Empty // a manual copy, which may lack votes
		unrelated := other.Cluster != kept.Cluster || other.Node != kept.Node
		if sameVoter || unrelated && len(other.ShardIncarnations) > 0 {
			return -1, fmt.Errorf("the metadata store home/ is in both %s and %s. Remove the copy that this broker "+
				"did not use last", p.dirs[best].Path, d.Path)
		}
		action := Discard(d)
		if d.Marked && p.dirs[best].isConfirmed() {
			action = Delete
		}
		p.add(action, i, "the broker uses the one in "+p.dirs[best].Path)
	}
	return best, nil
}

func (d Dir) supersedes(other Dir) bool {
	if d.isConfirmed() != other.isConfirmed() {
		return d.isConfirmed()
	}
	return compareUse(&d.Current.Hard, &other.Current.Hard) > 0
}

// compareUse orders the copies of one broker by when they were last used.
func compareUse(a, b *store.HardState) int {
	x, y := a.ShardIncarnations, b.ShardIncarnations // empty if the copy never matched the shards
	return cmp.Or(len(x)-len(y), cmp.Compare(a.Term, b.Term), slices.CompareFunc(x, y, func(m, n uint64) int {
		if m == 0 || n == 0 { // the shard was offline whenever that copy was used
			return 0
		}
		return cmp.Compare(m, n)
	}))
}

// latestSetAside returns the directory of the latest store that was set aside and has valid control files, or -1.
func (p *placer) latestSetAside() int {
	best := -1
	for i, d := range p.dirs {
		if x := d.SetAside; x != nil && x.Refusal == nil && !x.Empty &&
			(best < 0 || compareUse(&x.Hard, &p.dirs[best].SetAside.Hard) > 0) {
			best = i
		}
	}
	return best
}

// shouldRestore reports whether the store that is set aside in directory earlier takes the place of the unconfirmed
// one in directory best, which may be -1.
func (p *placer) shouldRestore(best, earlier int, retry bool) bool {
	if mutant.Enabled(mutant.MetadataNeverRetried) {
		return false
	}
	if retry || best < 0 || p.dirs[best].Marked {
		return retry
	}
	// Before commit f60e09dc, the replacements could create a cluster of their own, which then refused the shards.
	now, before := p.dirs[best].Current.Hard.Cluster, p.dirs[earlier].SetAside.Hard.Cluster
	return !now.IsZero() && !before.IsZero() && now != before
}
