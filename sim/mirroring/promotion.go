package mirroring

import (
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
)

func (s *scenario) awaitPromoted(a *actor) {
	a.retry(property.MirrorProgress, func() string {
		if s.isPromoted() {
			return ""
		}
		return fmt.Sprint("the mirror has not been promoted: ",
			s.target.LatestImage().Configs(event.ResourceMirror, mirrorName))
	})
}

// promote promotes a mirror whose source has no clients. The target then has to catch up over a slow link.
func (s *scenario) promote(a *actor) {
	a.setState(metadata.MirrorPaused)
	a.configure(s.target, event.ResourceMirror, mirrorName, metadata.MirrorRate, "20000")
	last := place{logTopic, 1}
	s.write(a, last, a.rand.Int32N(20), a.fill)
	s.write(a, place{logTopic, 2}, a.rand.Int32N(500), a.fill) // the group's offsets do not show this backlog
	ends := s.sourceEnds()
	a.retry(property.Liveness, func() string {
		if !a.commit(s.source, sourceGroup, last, ends[last]) {
			return "the source rejects commits"
		}
		return ""
	})
	a.setState(metadata.MirrorPromoting)
	if a.rand.IntN(2) == 0 {
		s.injectFault(a, s.target)
	}
	s.awaitPromoted(a)
	s.checkComplete(a, s.sourceEnds())
	var want, got map[place]event.PartitionOffset
	a.retry(property.Liveness, func() string {
		want, got = a.offsets(s.source, sourceGroup), a.offsets(s.target, sourceGroup)
		if want == nil || got == nil {
			return "the group's offsets cannot be read"
		}
		return ""
	})
	for _, at := range s.places(s.source) {
		if want[at] != got[at] {
			s.fail(property.PromotionComplete, "%s: the group's offset is %+v, but %+v in the source", at, got[at],
				want[at])
		}
	}
	s.checkWritable(a)
}

// promoteLive starts a promotion too early. It must not complete without what the source had by then.
func (s *scenario) promoteLive(a *actor) {
	a.await(func() bool { return s.source.LatestImage() != nil })
	ends := s.sourceEnds()
	a.setState(metadata.MirrorPromoting)
	a.sleep(a.between(0, 6*event.Second))
	s.stopClients(a)
	s.awaitPromoted(a)
	s.checkComplete(a, ends)
	s.checkWritable(a)
}

// checkComplete checks that the copies reach the given ends, and have the source's configs (promotion-complete).
func (s *scenario) checkComplete(a *actor, ends map[place]int64) {
	for _, at := range s.places(s.source) {
		if s.target.leader(at.topic, at.partition) < 0 && !slices.Contains(s.places(s.target), at) {
			s.fail(property.PromotionComplete, "%s does not exist in the target", at)
		}
		if got := s.mustCheckCopy(a, at, math.MaxInt64); got.end < ends[at] {
			s.fail(property.PromotionComplete, "%s ends at offset %d, but the source had reached %d", at, got.end,
				ends[at])
		}
		for _, c := range s.source.LatestImage().Configs(event.ResourceTopic, at.topic) {
			local := c.Key == "min.insync.replicas" || c.Key == metadata.UncleanElection
			if slices.Contains(s.target.LatestImage().Configs(event.ResourceTopic, at.topic), c) == local {
				s.fail(property.PromotionComplete, "topic %s: config %s=%s is copied: %t", at.topic, c.Key, c.Value,
					local)
			}
		}
	}
}

func (s *scenario) mustCheckCopy(a *actor, at place, limit int64) (got *contents) {
	a.retry(property.Liveness, func() string {
		got = a.checkCopy(at, limit)
		if got == nil {
			return fmt.Sprintf("%s cannot be read", at)
		}
		return ""
	})
	return got
}

// force promotes the mirror as the command does, while the source's clients are in the middle of transactions.
func (s *scenario) force(a *actor) {
	s.outageUntil = event.Never
	a.setState(metadata.MirrorPaused)
	s.stopClients(a)
	ends := map[place]int64{}
	for _, at := range s.places(s.target) {
		a.retry(property.MirrorProgress, func() string {
			c := a.checkpoint(at)
			ends[at] = c.End
			if !c.Paused || !c.Settled {
				return fmt.Sprintf("%s has not reported its last offset: %+v", at, c)
			}
			return ""
		})
	}
	a.setState(metadata.MirrorPromoted)
	if a.rand.IntN(2) == 0 {
		s.injectFault(a, s.target)
	}
	s.checkWritable(a)
	for _, at := range s.places(s.target) {
		got := s.mustCheckCopy(a, at, ends[at])
		if slices.ContainsFunc(got.records, func(e entry) bool {
			return e.offset >= ends[at] && e.key != localKey && (!e.marker || e.commit)
		}) {
			s.fail(property.PromotionWritable, "%s has records of the source after its reported end, offset %d", at,
				ends[at])
		}
	}
}

const localKey = "local"

// checkWritable writes to each promoted partition, and waits until read_committed consumers can see that
// (promotion-writable).
func (s *scenario) checkWritable(a *actor) {
	for _, at := range s.places(s.target) {
		base := int64(-1)
		a.retry(property.PromotionWritable, func() string {
			if base < 0 {
				w := record.NewBuilder()
				w.Add(startMs, []byte(localKey), []byte(localKey))
				var code event.Code
				base, code = a.produce(s.target, at, w.Build(), nil)
				if code != event.CodeNone {
					return fmt.Sprintf("%s rejects writes with %d", at, code)
				}
			}
			if got := a.read(s.target, at); got == nil || got.stable <= base {
				return fmt.Sprintf("offset %d of %s is not stable", base, at)
			}
			return ""
		})
	}
}
