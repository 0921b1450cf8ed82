package dirlayout

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// Encode returns l as it appears in a registration record.
func Encode(l *event.Layout) []byte {
	w := wire.NewWriter(nil)
	w.Uint16(uint16(l.Hashed))
	w.CompactString(l.Cordoned)
	w.CompactArray(len(l.Dirs))
	for _, d := range l.Dirs {
		w.CompactString(d.Path)
		w.CompactArray(len(d.Shards))
		for _, shard := range d.Shards {
			w.Int8(int8(shard))
		}
	}
	return w.Bytes()
}

// Read consumes a layout from r, which records any error.
func Read(r *wire.Reader) *event.Layout {
	l := &event.Layout{Hashed: int(r.Uint16()), Cordoned: r.CompactString()}
	for range r.CompactArray(2) {
		d := event.LogDir{Path: r.CompactString()}
		for range r.CompactArray(1) {
			d.Shards = append(d.Shards, int(uint8(r.Int8())))
		}
		l.Dirs = append(l.Dirs, d)
	}
	return l
}
