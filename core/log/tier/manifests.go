package tier

import (
	"errors"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// A manifest grows with its partition's history, so a shard keeps only as many as fit in half of its cache. Of the
// others it keeps a summary, and it loads them again for an upload, a sweep or a read. The limit is exceeded by the
// manifests of running tasks and of commits younger than holdTime, and by one for readers.

// summary is what planning needs of a manifest.
type summary struct {
	head  Manifest // has only the oldest segment
	bytes int64    // size of all segments
}

func summarize(m *Manifest) *summary {
	s := &summary{head: *m}
	s.head.Segments = slices.Clone(m.Segments[:min(len(m.Segments), 1)])
	for i := range m.Segments {
		s.bytes += m.Segments[i].Size
	}
	return s
}

// emptyManifest stands in for the manifest of a partition that has none. Its negative Start makes it stale.
func emptyManifest() *Manifest { return &Manifest{Start: -1} }

// memory returns the bytes that unloading m, which may be nil, would free.
func (m *Manifest) memory() int64 {
	if m == nil || len(m.Segments) <= 1 {
		return 0
	}
	return int64(len(m.Segments)) * segmentSize
}

// setManifest records the manifest that p.state names, or nil if it is not known yet. It forgets a failed load, which
// would otherwise fail readers again once next is unloaded.
func (p *Partition) setManifest(next *Manifest) {
	p.reloadAt = 0
	p.manifest = next
	p.summary = nil
	if next != nil {
		p.summary = summarize(next)
	}
	p.countManifests()
}

// remoteBytes returns the size of the segments of the committed manifest, or 0 if it is not known yet.
func (p *Partition) remoteBytes() int64 {
	if p.summary == nil {
		return 0
	}
	return p.summary.bytes
}

// countManifests updates the cache after a change to the committed or the proposed manifest of p.
func (p *Partition) countManifests() {
	m := p.manager
	bytes := p.manifest.memory()
	if p.proposal != nil {
		bytes += p.proposal.manifest.memory()
	}
	if p.closed {
		bytes = 0
	}

	if bytes > 0 && p.manifestBytes == 0 {
		m.loaded = append(m.loaded, p)
	} else if bytes == 0 && p.manifestBytes > 0 {
		i := slices.Index(m.loaded, p)
		m.loaded = slices.Delete(m.loaded, i, i+1)
	}

	if m.cache.manifests < p.manifestBytes {
		invariant.Violated("TS-10: the cache counts %d bytes of manifests, but %s alone has %d",
			m.cache.manifests, p.tp, p.manifestBytes)
	}
	m.cache.manifests += bytes - p.manifestBytes
	p.manifestBytes = bytes
}

// unloadManifests frees the oldest manifests that are not in use, until the rest are within their limit. forReader
// also frees those whose readers have had a result, so that readers take turns. It reports whether it made room.
func (m *Manager) unloadManifests(forReader bool) bool {
	for i := 0; i < len(m.loaded) && m.cache.manifests > m.cfg.ManifestBytes; {
		p := m.loaded[i]
		if p.needsManifest(forReader) {
			i++
			continue
		}

		m.out.Hit("tier/manifest-unloaded")
		p.manifest = nil
		p.awaited = false
		if p.proposal != nil {
			p.proposal.manifest = nil // it is loaded from the store once it is committed
		}
		p.countManifests() // removes p from m.loaded
	}
	return m.cache.manifests <= m.cfg.ManifestBytes
}

// needsManifest reports whether unloadManifests must keep the manifests of p.
func (p *Partition) needsManifest(forReader bool) bool {
	now := p.manager.now
	reading := now < p.readUntil && (p.awaited || !forReader)
	committing := p.uploaded != nil || p.proposal != nil && now < p.proposal.madeAt+holdTime
	return reading || committing || p.busy
}

// noteServed records that a reader has had a result. The manifest stays loaded for holdTime, in case it reads on.
func (p *Partition) noteServed() {
	p.awaited = false
	p.readUntil = p.manager.now + holdTime
}

// requireManifest returns the availability of the manifest, and starts to load it if necessary. A reader does not wait
// for a turn among the tasks, so this can exceed maxTasks.
func (p *Partition) requireManifest() Availability {
	m := p.manager
	switch {
	case p.closed || m.stopped:
		return Failed
	case p.manifest != nil:
		return Ready
	case p.busy:
		p.awaited = true
		return Loading
	case m.now < p.reloadAt:
		return Failed
	}

	hasRoom := m.unloadManifests(true)
	if hasRoom {
		p.beginTask()
		p.loadManifest()
	} else {
		p.poll()
	}
	p.awaited = true
	return Loading
}

// loadManifest is the task that reads the committed manifest.
func (p *Partition) loadManifest() {
	m := p.manager
	ref := p.state.Manifest
	get := &event.ObjectRequest{Op: event.ObjectGet, Key: ManifestKey(p.remote, ref.ID), Data: make([]byte, ref.Size)}
	m.cache.manifests += int64(ref.Size)
	m.send(get, func(result *event.ObjectResult) {
		m.cache.manifests -= int64(ref.Size)
		if p.closed || p.state.Manifest != ref {
			p.endTask("")
			return
		}

		problem := p.applyLoadedManifest(get, result)
		if p.awaited {
			p.readUntil = m.now + holdTime
		}
		if problem == "" && !p.waiting {
			// The task that needs the manifest goes first. Otherwise the manifest might be unloaded before its turn.
			p.waiting = true
			m.waiting = slices.Insert(m.waiting, 0, p)
		}
		p.endTask(problem)
		p.notifyReaders()
	})
}

// applyLoadedManifest sets the manifest from the result of get. It returns why that is impossible, or "".
func (p *Partition) applyLoadedManifest(get *event.ObjectRequest, result *event.ObjectResult) (problem string) {
	m := p.manager
	object := get.Data[:result.N]
	manifest, err := DecodeManifest(object)
	if err == nil && RefTo(p.state.Manifest.ID, object) != p.state.Manifest {
		err = errors.New("it is not the manifest that was committed")
	}
	problem = m.badObject(get.Key, result, err)

	switch {
	case problem == "":
		m.out.Hit("tier/manifest-loaded")
		p.setManifest(manifest)
	case isOutage(result):
		// The manifest may well be intact, so its summary remains valid.
		p.reloadAt = m.now + FailureMemory
	case p.state.Start == p.state.End:
		// The manifest listed only deleted records, so nothing is lost.
		m.out.Hit("tier/empty-manifest-unreadable")
		p.sweep.restart()
		p.setManifest(emptyManifest())
		return ""
	default:
		p.setManifest(nil)
		p.reloadAt = m.now + FailureMemory
	}
	return problem
}
