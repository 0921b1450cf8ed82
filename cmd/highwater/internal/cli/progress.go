package cli

import (
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Progress displays the progress of a long command. On a terminal it redraws one line; otherwise it prints a line
// every 10%.
type Progress struct {
	w        io.Writer
	terminal bool
	total    uint64
	done     uint64
	shown    uint64    // tenths reported so far, if not on a terminal
	at       time.Time // time of the last redraw, on a terminal
	began    time.Time
}

// NewProgress returns a Progress for total items that writes to w.
func NewProgress(w io.Writer, total uint64) *Progress {
	p := &Progress{w: w, total: total, began: time.Now()}
	if f, ok := w.(*os.File); ok {
		p.terminal = IsTerminal(f)
	}
	return p
}

// IsTerminal reports whether f is a terminal.
func IsTerminal(f *os.File) bool {
	_, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	return err == nil
}

// Step records one completed item.
func (p *Progress) Step() {
	p.done++
	now := time.Now()
	if p.terminal {
		if now.Sub(p.at) > 200*time.Millisecond {
			p.at = now
			Linef(p.w, "\r\x1b[K%d of %d (%d%%), %.1f/s\x1b[1A",
				p.done, p.total, 100*p.done/p.total, float64(p.done)/now.Sub(p.began).Seconds())
		}
		return
	}
	if tenth := 10 * p.done / p.total; tenth > p.shown && p.total >= 100 {
		p.shown = tenth
		Linef(p.w, "%d of %d (%d%%), %.1f/s",
			p.done, p.total, 100*p.done/p.total, float64(p.done)/now.Sub(p.began).Seconds())
	}
}

// Clear erases the progress line so that other output can follow.
func (p *Progress) Clear() {
	if p.terminal {
		_, _ = io.WriteString(p.w, "\r\x1b[K") // best effort
	}
}
