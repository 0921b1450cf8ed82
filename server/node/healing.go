package node

import (
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// reportDiskSpace tells the core how full the data directories are, which drives self-healing, until the broker stops.
func (s *Server) reportDiskSpace() {
	defer s.recoverFatal()
	select {
	case <-s.state.ready:
	case <-s.state.halt:
		return
	}
	for {
		space := &event.DiskSpace{}
		for _, d := range s.dirs.Dirs() {
			if d.Offline == "" && len(d.Shards) > 0 {
				free, size := s.DirSpace(d.Path)
				space.Dirs = append(space.Dirs, event.DirSpace{Shards: d.Shards, Free: free, Size: size})
			}
		}
		s.enqueue(event.Event{Kind: event.KindMessage, To: event.MetadataManager, Body: space})
		if !sleep(s.state.halt, time.Duration(event.LoadInterval)) {
			return
		}
	}
}
