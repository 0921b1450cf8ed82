package logdirs

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/diskloop"
	"github.com/highwater-log/highwater/server/files"
)

// loops gives each directory its own disk loop, so that a slow or failed disk holds up no other.
type loops struct {
	all     []diskloop.Loop // that of the metadata store first
	byShard []diskloop.Loop // nil for an offline shard, which does no I/O
}

// OpenLoop calls open for each directory in use, and returns a loop that passes each effect to its store's directory.
func (s *Set) OpenLoop(open func(*files.Dir) (diskloop.Loop, error)) (diskloop.Loop, error) {
	home, err := open(s.home.files)
	if err != nil || len(s.dirs) == 1 {
		return home, err
	}
	l := &loops{all: []diskloop.Loop{home}, byShard: make([]diskloop.Loop, len(s.shards))}
	for _, d := range s.dirs {
		if d.Offline != "" || len(d.Shards) == 0 {
			continue
		}
		loop := home
		if d != s.home {
			loop, err = open(d.files)
			if err != nil {
				l.Close()
				return nil, err
			}
			l.all = append(l.all, loop)
		}
		for _, i := range d.Shards {
			l.byShard[i] = loop
		}
	}
	return l, nil
}

// Submit implements diskloop.Loop.
func (l *loops) Submit(e *event.Effect) {
	if m := e.IO.Machine(); m.Role == event.RoleShard {
		l.byShard[m.Index].Submit(e)
	} else {
		l.all[0].Submit(e)
	}
}

// Flush implements diskloop.Loop.
func (l *loops) Flush() {
	for _, loop := range l.all {
		loop.Flush()
	}
}

// Close implements diskloop.Loop.
func (l *loops) Close() {
	for _, loop := range l.all {
		loop.Close()
	}
}

// Name implements diskloop.Loop.
func (l *loops) Name() string { return l.all[0].Name() }
