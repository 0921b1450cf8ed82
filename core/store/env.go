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

// path returns the name of a file or directory of p.
func (e *env) path(p *Partition, kind event.FileKind, base int64) event.File {
	return event.File{Kind: kind, Store: e.cfg.Machine, Topic: p.tp.Topic, Partition: p.tp.Partition, Base: base}
}

func (e *env) settings() log.Settings {
	return log.Settings{SegmentBytes: e.cfg.SegmentBytes, IndexInterval: e.cfg.IndexInterval}
}

// dir returns the name of a store-level directory or file.
func (e *env) dir(kind event.FileKind) event.File {
	return event.File{Kind: kind, Store: e.cfg.Machine}
}
