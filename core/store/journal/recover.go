package journal

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Recovery read limits. A block is unreadable after readTries failed reads of that block alone.
const (
	readTries = 3
	maxRead   = 32 << 20 // bytes per read
)

// recoveryReader reads every chunk and then validates the journal. Failed reads are bisected to isolate the
// unreadable blocks.
type recoveryReader struct {
	super   Superblock
	layout  Layout
	from    uint64
	found   []event.FileInfo // chunk files, by number
	images  []ChunkImage     // parallel to found
	todo    []readRange      // stack of pending reads
	tries   int              // failed attempts of the current operation
	rereads int              // full rereads after finding damage, in case the read was at fault
	io      event.IOID
	file    event.File // of operation io
	result  *Recovery
}

// readRange is the byte range [from, to) of a chunk file.
type readRange struct {
	chunk    int
	from, to int64
}

// Recover starts reading and validating the journal. Frames below from are covered by the store's checkpoint, and are
// neither returned nor required. Recovery returns the result once all reads have completed.
func (j *Journal) Recover(super Superblock, from uint64, out *event.Buf) {
	j.reader = &recoveryReader{super: super, layout: j.layout, from: from}
	j.reader.list(&j.cfg, out)
}

// Recovery returns the result of Recover, if it has finished. The payloads alias the chunk buffers.
func (j *Journal) Recovery() (*Recovery, bool) {
	if j.reader == nil || j.reader.result == nil {
		return nil, false
	}
	return j.reader.result, true
}

func (r *recoveryReader) list(cfg *Config, out *event.Buf) {
	r.io = cfg.NextIO()
	r.file = event.File{Kind: event.DirJournal, Store: cfg.Store}
	out.ListDir(r.io, r.file)
}

// next emits the next read, or validates the chunks when all are read.
func (r *recoveryReader) next(cfg *Config, out *event.Buf) {
	if len(r.todo) == 0 {
		v := r.layout.Validate(r.super, r.from, r.images)
		if r.rereads+1 < readTries && (v.Lost != "" || len(v.Damage) > 0) {
			out.Hit("journal/read-again")
			r.rereads++
			r.queueReads()
			r.next(cfg, out)
			return
		}
		r.result = v
		r.result.hitProbes(out)
		return
	}
	s := r.todo[len(r.todo)-1]
	r.io = cfg.NextIO()
	r.file = chunkFile(cfg.Store, r.found[s.chunk].File.Base)
	out.ReadFile(r.io, r.file, s.from, s.to-s.from)
}

// onIO handles the completion of the listing or of a read. It returns false for any other operation.
func (r *recoveryReader) onIO(ev *event.Event, cfg *Config, out *event.Buf) bool {
	if r.result != nil || ev.IO != r.io {
		return false
	}
	if r.images == nil {
		r.onListed(ev, cfg, out)
	} else {
		r.onRead(ev, cfg, out)
	}
	return true
}

// onListed queues the reads. If the directory cannot be listed, the whole journal counts as lost.
func (r *recoveryReader) onListed(ev *event.Event, cfg *Config, out *event.Buf) {
	switch {
	case ev.Status == event.StatusOK || ev.Status == event.StatusNotFound:
	case r.tries+1 < readTries:
		r.tries++
		out.Hit("journal/list-retried")
		r.list(cfg, out)
		return
	default:
		r.result = &Recovery{Next: max(r.super.First, r.super.Durable, r.from), Durable: r.super.Durable,
			Lost: "the journal's directory cannot be listed: " + ev.Status.String()}
		return
	}
	r.tries = 0
	for _, f := range ev.Files {
		if f.File.Kind == event.FileChunk && r.layout.Contains(f.File.Base) && f.File.Base <= maxChunkNumber {
			r.found = append(r.found, f)
		}
	}
	slices.SortFunc(r.found, func(a, b event.FileInfo) int { return int(a.File.Base - b.File.Base) })
	r.queueReads()
	r.next(cfg, out)
}

// queueReads queues reads that cover every chunk.
func (r *recoveryReader) queueReads() {
	r.images = make([]ChunkImage, len(r.found))
	for i := len(r.found) - 1; i >= 0; i-- {
		r.images[i].Number = r.found[i].File.Base
		size := min(r.found[i].Size, maxChunkSize) &^ (event.BlockSize - 1)
		for at := (size - 1) / maxRead * maxRead; at >= 0 && size > 0; at -= maxRead {
			r.todo = append(r.todo, readRange{chunk: i, from: at, to: min(at+maxRead, size)})
		}
	}
}

// onRead stores the data of a successful read, and bisects or retries a failed one.
func (r *recoveryReader) onRead(ev *event.Event, cfg *Config, out *event.Buf) {
	s := r.todo[len(r.todo)-1]
	image := &r.images[s.chunk]
	size := min(r.found[s.chunk].Size, maxChunkSize) &^ (event.BlockSize - 1)
	switch {
	case ev.Status == event.StatusOK && s.from == 0 && s.to == size && int64(len(ev.Data)) == size:
		image.Data = ev.Data
	case ev.Status == event.StatusOK || ev.Status == event.StatusShort:
		copy(image.ensureData(size)[s.from:s.to], ev.Data)
		if mutant.Enabled(mutant.RereadDiscarded) {
			clear(image.Data[s.from:s.to])
		}
	case ev.Status == event.StatusIOError && s.to-s.from > event.BlockSize:
		out.Hit("journal/read-halved")
		mid := s.from + (s.to-s.from)/2&^(event.BlockSize-1)
		r.todo = append(r.todo[:len(r.todo)-1], readRange{s.chunk, mid, s.to}, readRange{s.chunk, s.from, mid})
		r.next(cfg, out)
		return
	case ev.Status == event.StatusIOError && r.tries+1 < readTries:
		r.tries++
		r.next(cfg, out)
		return
	default:
		out.Hit("journal/unreadable")
		image.ensureData(size)
		image.Unreadable = append(image.Unreadable, Span{From: s.from, To: s.to})
		if mutant.Enabled(mutant.UnreadableAsZeros) {
			image.Unreadable = nil
		}
	}
	r.tries = 0
	r.todo = r.todo[:len(r.todo)-1]
	r.next(cfg, out)
}

// ensureData returns c.Data, allocating it for the first partial read.
func (c *ChunkImage) ensureData(size int64) []byte {
	if c.Data == nil {
		c.Data = make([]byte, size)
	}
	return c.Data
}
