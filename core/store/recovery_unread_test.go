package store

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A block stays unreadable for a whole recovery, and is readable in the next.
func TestRecovery_KeepsWhatItCannotRead(t *testing.T) {
	direct := newDirectWorld(t, 3, func(*Config) {})
	direct.drainAndKill()
	journaled := newFilledWorld(t, 20, 400)
	journaled.drainAndKill()
	for kind, w := range map[event.FileKind]*world{event.FileSegment: direct, event.FileChunk: journaled} {
		w.cfg.KeepUnread, w.cfg.RecheckAfter = true, event.Second
		image, refusals := cloneFiles(w.disk.volatile), 0
		for _, file := range sortedFiles(image) {
			for at := 0; file.Kind == kind && at < min(len(image[file]), 16*block); at += block {
				w.crash(true)
				w.disk.volatile, w.disk.durable = cloneFiles(image), cloneFiles(image)
				w.disk.unreadable = map[blockAddr]bool{{file, int64(at)}: true}
				w.reopen()
				if r := w.store.Refusal(); r.Unreadable && strings.Contains(r.Text, "dd if="+file.Path()) {
					refusals++
				}
				w.disk.unreadable = nil
				w.crash(false)
				w.recoverWithCrashes()
				w.verify()
			}
		}
		if refusals == 0 {
			t.Errorf("got no refusal with a remedy for files of kind %d, want some", kind)
		}
	}
}
