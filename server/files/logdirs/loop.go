package logdirs

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/diskloop"
	"github.com/highwater-log/highwater/server/files"
)

// Loops gives each directory its own disk loop, so that a slow or failed disk holds up no other.
type Loops struct {
	home    diskloop.Loop   // of the metadata store
	byShard []diskloop.Loop // nil for an offline shard, which does no I/O
	flushed []diskloop.Loop // by Flush and Close
}

// OpenLoops calls open for each directory in use.
func (s *Set) OpenLoops(open func(*files.Dir) (diskloop.Loop, error)) (*Loops, error) {
	home, err := open(s.home.files)
	if err != nil {
		return nil, err
	}
	l := &Loops{home: home, flushed: []diskloop.Loop{home}, byShard: make([]diskloop.Loop, len(s.shards))}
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
			l.flushed = append(l.flushed, loop)
		}
		for _, i := range d.Shards {
			l.byShard[i] = loop
		}
	}
	return l, nil
}

// ForWorker returns the part of l that a worker uses: the loop of its shard, and for worker 0 that of the metadata
// store. Its turns then take no lock of another disk. The caller must not close the result.
func (l *Loops) ForWorker(worker int) *Loops {
	own := &Loops{home: l.home, byShard: l.byShard}
	if worker == 0 && l.home != l.byShard[0] {
		own.flushed = append(own.flushed, l.home)
	}
	if l.byShard[worker] != nil {
		own.flushed = append(own.flushed, l.byShard[worker])
	}
	return own
}

// Submit passes e to the loop of its store's directory. The shards that resharding removes are in the only directory.
func (l *Loops) Submit(e *event.Effect) {
	if m := e.IO.Machine(); m.Role == event.RoleShard && int(m.Index) < len(l.byShard) {
		l.byShard[m.Index].Submit(e)
	} else {
		l.home.Submit(e)
	}
}

// Flush implements diskloop.Loop.
func (l *Loops) Flush() {
	for _, loop := range l.flushed {
		loop.Flush()
	}
}

// Close implements diskloop.Loop.
func (l *Loops) Close() {
	for _, loop := range l.flushed {
		loop.Close()
	}
}

// Name implements diskloop.Loop.
func (l *Loops) Name() string { return l.home.Name() }
