package diskloop

import (
	"fmt"
	"log/slog"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/io_uring/loop"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diskloop/posix"
	"github.com/highwater-log/highwater/server/files"
)

// Loop executes disk effects as core/event describes them.
type Loop interface {
	// Submit queues an effect without blocking. The effect might not start until Flush.
	Submit(e *event.Effect)
	// Flush starts the submitted effects. Call it at the end of each turn.
	Flush()
	// Close waits for all submitted effects and stops the loop.
	Close()
	// Name describes how writes are made durable, for the startup message.
	Name() string
}

// Open starts the loop selected by choice, a value of disk.loop. done receives one IODone event per submitted effect,
// on any goroutine, with Now and Wall unset. It must not call Close. recoverFatal is loop.Config.Recover.
func Open(choice string, dir *files.Dir, log *slog.Logger, done func(event.Event), recoverFatal func()) (Loop, error) {
	p := newPacer(done)
	portable := posix.New(dir, log, p.complete)
	portable.Pacer = p
	var err error
	p.Loop, err = choose(choice, dir, portable, log, p.complete, recoverFatal)
	if err != nil {
		return nil, err
	}
	return p, nil
}

func choose(
	choice string, dir *files.Dir, portable *posix.Loop, log *slog.Logger, done func(event.Event), recoverFatal func(),
) (Loop, error) {
	if choice == config.LoopPosix {
		return portable, nil
	}
	fast, err := openUring(dir, portable, log, done, recoverFatal)
	switch {
	case err == nil:
		return fast, nil
	case choice == config.LoopUring:
		portable.Close()
		return nil, fmt.Errorf("%s=%s is unavailable: %s. Set %s=%s to fall back to plain system calls",
			config.DiskLoop, choice,
			unavailableReason(err), config.DiskLoop, config.LoopAuto)
	}
	return &fallback{portable, unavailableReason(err)}, nil
}

// fallback is the portable loop, used because io_uring is unavailable.
type fallback struct {
	*posix.Loop
	reason string
}

// Name implements Loop and includes the reason for the fallback.
func (f *fallback) Name() string { return f.Loop.Name() + " (no io_uring: " + f.reason + ")" }

// uringLoop adds Name to the io_uring loop.
type uringLoop struct {
	*loop.Loop
	mode files.Mode
}

// Name implements Loop.
func (n *uringLoop) Name() string { return "io_uring, " + n.mode.String() }

func openUring(
	dir *files.Dir, portable *posix.Loop, log *slog.Logger, done func(event.Event), recoverFatal func(),
) (*uringLoop, error) {
	c := loop.Config{
		LoneFrameBytes: 2 * event.BlockSize, // one block of header and one of payloads

		Mode:  loop.Mode{Direct: dir.Mode().Direct, DSync: dir.Mode().DSync},
		Files: dirFiles{dir}, Fallback: portable, Alloc: files.Alloc, Status: posix.StatusOf, Done: done, Log: log,
		Recover: recoverFatal,
	}
	if err := probeUring(c, dir.ProbeWith); err != nil {
		return nil, err
	}
	l, err := loop.New(c)
	if err != nil {
		return nil, err
	}
	return &uringLoop{l, dir.Mode()}, nil
}

// dirFiles adapts files.Dir to loop.Files.
type dirFiles struct{ dir *files.Dir }

// Cached implements loop.Files.
func (g dirFiles) Cached(f event.File) (loop.Handle, bool) {
	h := g.dir.Cached(f)
	return h, h != nil
}

// Open implements loop.Files.
func (g dirFiles) Open(f event.File) (loop.Handle, bool) {
	h, err := g.dir.Acquire(f, false)
	return h, err == nil
}

// Release implements loop.Files.
func (g dirFiles) Release(h loop.Handle) { g.dir.ReleaseAsync(h.(*files.Handle)) }
