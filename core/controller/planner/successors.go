package planner

import "slices"

// successors counts the second replicas of the partitions that one broker leads. They become the leaders when it fails.
type successors struct {
	byHost  []int
	byGroup map[groupHost]int // never iterated
}

type groupHost struct {
	group *group
	host  *host
}

func (s *successors) count(p *partition, sign int) {
	s.byHost[p.hosts[1].index] += sign
	s.byGroup[groupHost{p.group, p.hosts[1]}] += sign
}

// balanceSuccessors reorders followers, so that the partitions of a broker that fails go to as many others as the
// replicas allow. It copies nothing.
func (b *balancer) balanceSuccessors() {
	b.makeGroups()
	for _, h := range b.hosts {
		s := &successors{make([]int, len(b.byNode)), map[groupHost]int{}}
		var led []*partition
		for _, p := range h.replicas {
			if p.hosts[0] == h && len(p.hosts) > 1 {
				s.count(p, 1)
				led = append(led, p)
			}
		}
		for changed := true; changed && !b.exhausted(); {
			changed = false
			for _, p := range led {
				changed = b.chooseSuccessor(p, s) || changed
			}
		}
	}
}

// chooseSuccessor makes another follower of p the second replica if that evens out the successors of its group or,
// without harm to those, of its leader. It reports whether it did.
func (b *balancer) chooseSuccessor(p *partition, s *successors) bool {
	b.steps++
	leader, present := p.hosts[0], p.hosts[1]
	exceeds := func(gap, leaders int) bool { return int64(gap) > max(2, b.tolerated(int64(leaders))) }
	i := slices.IndexFunc(p.hosts[2:], func(h *host) bool {
		if p.Fixed || h.Closed || h.excluded || h.Rack == leader.Rack && present.Rack != leader.Rack {
			return false
		}
		inGroup := s.byGroup[groupHost{p.group, present}] - s.byGroup[groupHost{p.group, h}]
		return exceeds(inGroup, b.groupOf(p).leaders[leader.index]) ||
			inGroup > 0 && exceeds(s.byHost[present.index]-s.byHost[h.index], leader.usage.Leaders)
	})
	if i < 0 {
		return false
	}
	s.count(p, -1)
	p.hosts[1], p.hosts[2+i] = p.hosts[2+i], present
	s.count(p, 1)
	return true
}
