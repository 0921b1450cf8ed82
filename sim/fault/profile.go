package fault

import "slices"

// Profile says which families a run draws from: each is on in Num of Den seeds.
type Profile struct {
	Name       string
	Weight     int // how many seeds it gets where profiles are drawn, beside the others of one broker or of clusters; 0 for none
	Families   []Chance
	Cluster    bool // several brokers in most runs
	Replicated bool // and then topics with several replicas
	BadDisk    bool // and then all damage on one disk, where it excuses nothing
}

// Chance is how often a family is on.
type Chance struct {
	Family   Family
	Num, Den uint64
}

// Names that stand for another profile with each seed. The run is the one that the seed has under the name that was drawn.
const (
	Drawn    = "drawn"    // among those of one broker
	Clusters = "clusters" // among those of several
)

// profiles are the known ones. Crashes are on in most runs of each: what else breaks matters most where something is lost with it.
var profiles = []Profile{
	{Name: "calm", Weight: 1},
	{Name: "crash", Weight: 4, Families: []Chance{{Crash, 1, 1}}},
	{Name: "disk", Weight: 4, Families: []Chance{
		{Crash, 7, 8}, {SlowDisk, 1, 4}, {ReadError, 1, 4}, {WriteError, 1, 4}, {SyncError, 1, 4}, {Slot, 1, 4}, {NoSpace, 1, 6},
		{PutBack, 1, 4}, {Spoil, 1, 8}, {Net, 1, 4},
	}},
	{Name: "starts", Weight: 3, Families: []Chance{{BootCrash, 7, 8}, {Stop, 7, 8}, {Crash, 1, 2}, {SyncError, 1, 8}, {Slot, 1, 8}, {Net, 1, 2}}},
	{Name: "network", Weight: 4, Families: []Chance{{Net, 1, 1}, {Crash, 7, 8}}},
	{Name: "clock", Weight: 2, Families: []Chance{{Clock, 1, 1}, {Crash, 7, 8}, {Net, 1, 4}}},
	{Name: "pauses", Weight: 2, Families: []Chance{{Pause, 1, 1}, {Crash, 7, 8}, {Net, 1, 2}, {SlowDisk, 1, 4}}},
	{Name: "boundaries", Weight: 1, Families: []Chance{{Boundary, 1, 1}, {Crash, 7, 8}, {Net, 1, 4}}},
	{Name: "rot", Weight: 1, Families: []Chance{{Crash, 1, 1}, {Rot, 1, 2}, {Spoil, 3, 4}, {Shorten, 1, 2}, {Left, 1, 2}}},
	{Name: "full", Families: []Chance{{NoSpace, 1, 1}, {Crash, 1, 2}}},
	{Name: "older", Families: []Chance{{PutBack, 1, 1}, {Crash, 1, 2}}},
	{Name: "all", Weight: 4, Families: []Chance{
		{Crash, 7, 8}, {Net, 1, 2}, {SlowDisk, 1, 3}, {ReadError, 1, 4}, {WriteError, 1, 4}, {Clock, 1, 3}, {Pause, 1, 3},
		{Boundary, 1, 8}, {Rot, 1, 16}, {SyncError, 1, 8}, {BootCrash, 1, 4}, {Stop, 1, 4}, {Slot, 1, 4}, {NoSpace, 1, 8}, {PutBack, 1, 8},
		{Spoil, 1, 16}, {Shorten, 1, 16}, {Left, 1, 16},
	}},
	{Name: "quorum-calm", Weight: 1, Cluster: true},
	{Name: "quorum", Weight: 6, Cluster: true, Families: []Chance{
		{Crash, 7, 8}, {Partition, 3, 4}, {PeerNet, 1, 2}, {Net, 1, 8}, {Clock, 1, 4}, {Pause, 1, 4}, {SlowDisk, 1, 4}, {Stop, 1, 4},
		{Wipe, 1, 4}, {Swap, 1, 8},
		{Leader, 1, 2}, {Promise, 1, 3},
	}},
	{Name: "quorum-all", Weight: 8, Cluster: true, Families: []Chance{
		{Crash, 7, 8}, {Partition, 1, 2}, {PeerNet, 1, 2}, {Net, 1, 4}, {Clock, 1, 4}, {Pause, 1, 4}, {SlowDisk, 1, 4}, {Stop, 1, 4},
		{Wipe, 1, 4}, {Swap, 1, 8}, {Leader, 1, 4}, {Promise, 1, 4}, {BootCrash, 1, 4}, {ReadError, 1, 4}, {WriteError, 1, 4}, {SyncError, 1, 4},
		{Slot, 1, 4}, {NoSpace, 1, 6}, {Boundary, 1, 8},
	}},
	{Name: "replicas-calm", Weight: 1, Cluster: true, Replicated: true},
	{Name: "replicas", Weight: 10, Cluster: true, Replicated: true, Families: []Chance{
		{Crash, 3, 4}, {Replica, 3, 4}, {Partition, 1, 2}, {Blackout, 1, 2}, {Wipe, 1, 3}, {PeerNet, 1, 3}, {Pause, 1, 4}, {SlowDisk, 1, 4},
		{Stop, 1, 4}, {Leader, 1, 4}, {Net, 1, 8}, {Clock, 1, 8}, {Swap, 1, 8},
	}},
	{Name: "replicas-all", Weight: 10, Cluster: true, Replicated: true, Families: []Chance{
		{Crash, 3, 4}, {Replica, 1, 2}, {Partition, 1, 2}, {Blackout, 1, 3}, {Wipe, 1, 3}, {PeerNet, 1, 2}, {Pause, 1, 4}, {SlowDisk, 1, 4},
		{Stop, 1, 4}, {Leader, 1, 4}, {Net, 1, 4}, {Clock, 1, 4}, {Swap, 1, 8}, {Promise, 1, 4}, {BootCrash, 1, 4}, {ReadError, 1, 4},
		{WriteError, 1, 4}, {SyncError, 1, 4}, {Slot, 1, 4}, {NoSpace, 1, 6}, {Boundary, 1, 8}, {Decay, 1, 4},
	}},
	{Name: "replicas-rot", Weight: 1, Cluster: true, Replicated: true, Families: []Chance{
		{Crash, 3, 4}, {Replica, 1, 4}, {Partition, 1, 4}, {SlowDisk, 1, 4}, {Decay, 1, 4}, {Rot, 1, 3}, {Spoil, 1, 3}, {Shorten, 1, 3}, {Left, 1, 4}, {PutBack, 1, 4},
	}},
	{Name: "replicas-bad-disk", Weight: 3, Cluster: true, Replicated: true, BadDisk: true, Families: []Chance{
		{Crash, 1, 2}, {Replica, 1, 2}, {Partition, 1, 4}, {Blackout, 1, 4}, {SlowDisk, 1, 4}, {Creep, 1, 2}, {Rot, 1, 2}, {Spoil, 1, 2}, {Shorten, 1, 2}, {Left, 1, 4},
	}},
}

// Profiles are the names of the profiles, the default first.
func Profiles() []string {
	names := []string{Drawn, Clusters}
	for i := range profiles {
		names = append(names, profiles[i].Name)
	}
	return names
}

// ProfileOf finds a profile for a seed; the empty name is the default.
func ProfileOf(seed uint64, name string) (Profile, bool) {
	if name == "" || name == Drawn || name == Clusters {
		return drawn(seed, name == Clusters), true
	}
	for i := range profiles {
		if profiles[i].Name == name {
			return profiles[i], true
		}
	}
	return Profile{}, false
}

func drawn(seed uint64, cluster bool) Profile {
	among := slices.DeleteFunc(slices.Clone(profiles), func(p Profile) bool { return p.Cluster != cluster })
	total := 0
	for _, p := range among {
		total += p.Weight
	}
	at := NewRand(seed, StreamProfile, 0).Below(0, total)
	for _, p := range among {
		if at -= p.Weight; at < 0 {
			return p
		}
	}
	panic("fault: no profile has a weight")
}

// On reports whether a family is on for a seed. Its switch is its own: another family in the profile changes nothing.
func (p *Profile) On(seed uint64, f Family) bool {
	for _, c := range p.Families {
		if c.Family == f {
			return NewRand(seed, StreamShape, uint64(kinOf(f).stream)).At(0)%c.Den < c.Num
		}
	}
	return false
}
