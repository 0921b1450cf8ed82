package journal

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// growRetry is the delay before retrying chunk preparation on a full file system. No restart is needed (DISK7).
const growRetry = event.Second

// step is the current disk operation in preparing or removing a chunk.
type step uint8

const (
	stepCreate   step = iota + 1 // create the file
	stepTruncate                 // shorten an existing file that is too long
	stepAllocate                 // reserve its space, so that a frame never finds the disk full
	stepSync                     // make contents and size durable
	stepSyncDir                  // make the directory entry durable; the chunk is then prepared
	stepRemove                   // remove a file beyond Config.MaxChunks
	stepRemoved                  // make the removal durable
)

// job is a chunk file being prepared or removed.
type job struct {
	number int64
	step   step
}

// preparer creates chunk files in the background, one operation at a time, so that a frame is only written to a file
// whose size and directory entry are durable. Files found by recovery are synced again, because what recovery read
// may still be volatile (WAL10).
type preparer struct {
	jobs      []job
	numbers   []int64 // chunks prepared or being prepared, ascending
	first     int64   // no new chunk gets a lower number; 0 unless the ring has gaps
	retaining bool    // see Journal.ExpectRetainedChunks
	io        event.IOID
	busy      bool
	paused    bool // see Journal.PauseGrowth
	retryAt   event.Time
}

// blocked reports whether the first job needs disk space while growth is paused.
func (p *preparer) blocked() bool {
	return p.paused && len(p.jobs) > 0 && (p.jobs[0].step == stepCreate || p.jobs[0].step == stepAllocate)
}

// adoptFiles queues jobs for the existing chunk files, which are sorted by number. Files beyond Config.MaxChunks are
// removed durably from the highest number down, so that a crash leaves no gap. The members of a Layout stay.
func (p *preparer) adoptFiles(files []event.FileInfo, cfg *Config) {
	n := 0
	for n < len(files) && (n < cfg.MaxChunks || files[n].File.Base < p.first) {
		first := stepSync
		if files[n].Size < cfg.ChunkSize {
			first = stepAllocate
		} else if files[n].Size > cfg.ChunkSize {
			first = stepTruncate
		}
		p.jobs = append(p.jobs, job{number: files[n].File.Base, step: first})
		p.numbers = append(p.numbers, files[n].File.Base)
		n++
	}
	for i := len(files) - 1; i >= n; i-- {
		p.jobs = append(p.jobs, job{number: files[i].File.Base, step: stepRemove})
	}
}

// grow queues a new chunk with the lowest unused number from first on, so that a gap there means a lost file.
func (p *preparer) grow() {
	number := p.first
	at, _ := slices.BinarySearch(p.numbers, number)
	for at < len(p.numbers) && p.numbers[at] == number {
		at++
		number++
	}
	p.numbers = slices.Insert(p.numbers, at, number)
	p.jobs = append(p.jobs, job{number: number, step: stepCreate})
}

// startNext emits the next disk operation of the first job, unless one is in flight.
func (p *preparer) startNext(cfg *Config, now event.Time, out *event.Buf) {
	if p.busy || len(p.jobs) == 0 || now < p.retryAt || p.blocked() {
		return
	}
	p.io, p.busy = cfg.NextIO(), true
	f := chunkFile(cfg.Store, p.jobs[0].number)
	switch p.jobs[0].step {
	case stepCreate:
		out.CreateFile(p.io, f)
	case stepTruncate:
		out.TruncateFile(p.io, f, cfg.ChunkSize)
	case stepAllocate:
		out.AllocateFile(p.io, f, cfg.ChunkSize)
	case stepSync:
		out.SyncFile(p.io, f)
	case stepRemove:
		out.RemoveFile(p.io, f)
	case stepSyncDir, stepRemoved:
		out.SyncDir(p.io, f.Dir())
	}
}

// onIO handles a completion. ready means that chunk number is now prepared. reason is set if the disk failed. A full
// file system is not a failure: the step is retried later.
func (p *preparer) onIO(ev *event.Event, out *event.Buf) (number int64, ready bool, reason string) {
	p.busy = false
	j := &p.jobs[0]
	if ev.Status == event.StatusNoSpace && j.step != stepSync && j.step != stepSyncDir && j.step != stepRemoved {
		p.retryAt = ev.Now + growRetry
		out.Hit("journal/no-space")
		return 0, false, ""
	}
	if ev.Status != event.StatusOK {
		return 0, false, "preparation of a journal chunk failed: " + ev.Status.String()
	}
	p.retryAt = 0
	switch j.step {
	case stepCreate:
		j.step = stepAllocate
	case stepTruncate, stepAllocate:
		j.step = stepSync
	case stepSync:
		j.step = stepSyncDir
	case stepRemove:
		j.step = stepRemoved
	case stepSyncDir, stepRemoved:
		number, ready = j.number, j.step == stepSyncDir
		p.jobs = append(p.jobs[:0], p.jobs[1:]...)
	}
	return number, ready, ""
}

// chunkFile returns the file that holds a chunk.
func chunkFile(store event.Machine, number int64) event.File {
	return event.File{Kind: event.FileChunk, Store: store, Base: number}
}
