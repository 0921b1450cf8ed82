package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
)

// env is the context that every component embeds. Components only read it; the Store updates it.
type env struct {
	cfg           Config
	state         State
	now           event.Time // time of the event being handled
	stopRequested bool
}

// path returns the name of a file or directory of p. A segment or index is the one that the log has at base.
func (e *env) path(p *Partition, kind event.FileKind, base int64) event.File {
	name := event.File{Kind: kind, Store: e.cfg.Machine, Topic: p.tp.Topic, Partition: p.tp.Partition, Base: base}
	if f := p.file(base); f != nil && !name.IsDir() {
		name.Revision = f.revision
	}
	return name
}

// pathOf returns the name of the segment or index file of f, which need not be in the log.
func (e *env) pathOf(p *Partition, kind event.FileKind, f *segmentFile) event.File {
	name := e.path(p, kind, f.base)
	name.Revision = f.revision
	return name
}

func (e *env) settings() log.Settings {
	return log.Settings{
		SegmentBytes: e.cfg.SegmentBytes, IndexInterval: e.cfg.IndexInterval, EarlyRolls: e.cfg.EarlyRolls,
	}
}

// dir returns the name of a store-level directory or file.
func (e *env) dir(kind event.FileKind) event.File {
	return event.File{Kind: kind, Store: e.cfg.Machine}
}
