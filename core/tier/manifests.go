package tier

import (
	"errors"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// A manifest grows with its partition's history, so a shard keeps only as many as fit in half of its cache. Of the
// others it keeps a summary, and it loads them again for an upload, a sweep or a read. The limit is exceeded by the
// manifests of running tasks and of commits younger than holdTime, and by one for readers.

// summary is what planning needs of a manifest.
type summary struct {
	Manifest       // with only the oldest segment
	bytes    int64 // of all segments
}

func summarize(m *Manifest) *summary {
	s := &summary{Manifest: *m}
	s.Segments = slices.Clone(m.Segments[:min(len(m.Segments), 1)])
	for i := range m.Segments {
		s.bytes += m.Segments[i].Size
	}
	return s
}

// memory returns the bytes that unloading m, which may be nil, would free.
func (m *Manifest) memory() int64 {
	if m == nil || len(m.Segments) <= 1 {
		return 0
	}
	return int64(len(m.Segments)) * segmentSize
}

// setManifest records the manifest that p.state names, or nil if it is not known yet.
func (p *Partition) setManifest(next *Manifest) {
	p.manifest, p.summary = next, nil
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
	c, bytes := &p.m.cache, p.manifest.memory()
	if p.proposal != nil {
		bytes += p.proposal.manifest.memory()
	}
	if p.closed {
		bytes = 0
	}
	if bytes > 0 && p.manifestBytes == 0 {
		p.m.loaded = append(p.m.loaded, p)
	} else if bytes == 0 && p.manifestBytes > 0 {
		i := slices.Index(p.m.loaded, p)
		p.m.loaded = slices.Delete(p.m.loaded, i, i+1)
	}
	c.manifests, p.manifestBytes = c.manifests+bytes-p.manifestBytes, bytes
}

// unloadManifests frees the oldest manifests that are not in use, until the rest are within their limit. forReader
// also frees those whose readers have had a result, so that readers take turns. It reports whether it made room.
func (m *Manager) unloadManifests(forReader bool) bool {
	for i := 0; i < len(m.loaded) && m.cache.manifests > m.cfg.ManifestBytes; {
		p := m.loaded[i]
		read := m.now < p.readUntil && (p.awaited || !forReader)
		if read || p.busy || p.uploaded != nil || p.proposal != nil && m.now < p.proposal.made+holdTime {
			i++
			continue
		}
		m.out.Hit("tier/manifest-unloaded")
		p.manifest, p.awaited = nil, false
		if p.proposal != nil {
			p.proposal.manifest = nil // it is loaded from the store once it is committed
		}
		p.countManifests()
	}
	return m.cache.manifests <= m.cfg.ManifestBytes
}

// noteServed records that a reader has had a result, and may continue.
func (p *Partition) noteServed() { p.awaited, p.readUntil = false, p.m.now+holdTime }

// requireManifest loads the manifest for a reader, which does not wait for one of maxTasks.
func (p *Partition) requireManifest() Availability {
	m := p.m
	switch {
	case p.closed || m.stopped:
		return Failed
	case p.manifest != nil:
		return Ready
	case p.busy:
	case m.now < p.reloadAt:
		return Failed
	case !m.unloadManifests(true):
		p.poll()
	default:
		p.beginTask()
		p.loadManifest()
	}
	p.awaited = true
	return Loading
}

func (p *Partition) loadManifest() {
	m, ref := p.m, p.state.Manifest
	key, data := ManifestKey(p.tp, ref.ID), make([]byte, ref.Size)
	m.cache.manifests += int64(ref.Size)
	m.send(&event.ObjectRequest{Op: event.ObjectGet, Key: key, Data: data}, func(r *event.ObjectResult) {
		m.cache.manifests -= int64(ref.Size)
		if p.closed || p.state.Manifest != ref {
			p.endTask("")
			return
		}
		manifest, err := DecodeManifest(data[:r.N])
		if err == nil && RefTo(ref.ID, data[:r.N]) != ref {
			err = errors.New("it is not the manifest that was committed")
		}
		problem := m.badObject(key, r, err)
		if problem == "" {
			m.out.Hit("tier/manifest-loaded")
		} else if p.state.Start == p.state.End && (r.Error == "" || r.NotFound) { // it lists only deleted records
			m.out.Hit("tier/empty-manifest-unreadable")
			manifest, problem = &Manifest{Start: -1}, ""
			p.sweep.restart()
		} else {
			manifest, p.reloadAt = nil, m.now+failureMemory
		}
		if manifest != nil || r.Error == "" || r.NotFound { // a summary outlasts an outage, but not a loss
			p.setManifest(manifest)
		}
		if p.awaited {
			p.readUntil = m.now + holdTime
		}
		if manifest != nil && !p.waiting { // its task comes next, or the manifest might be unloaded first
			p.waiting, m.waiting = true, slices.Insert(m.waiting, 0, p)
		}
		p.endTask(problem)
		p.notifyReaders()
	})
}
