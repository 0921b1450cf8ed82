package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/metrics"
)

// Limits on the denials that one worker logs per second: in total, and for one principal, so that a flood from one
// cannot hide the others.
const (
	maxDenialLines     = 200
	maxDenialLinesEach = 20
)

// auditLog writes one worker's audit entries. It never suppresses a change.
type auditLog struct {
	log   *slog.Logger
	usage *metrics.Principals

	until       event.Time // end of the current second
	lines       int
	byPrincipal map[string]int
	suppressed  int
}

func (l *auditLog) write(now event.Time, a event.Audit) {
	if a.Client == nil {
		l.emit(slog.LevelWarn, a.Request, []any{"detail", a.Detail})
		return
	}
	principal := a.Client.Principal
	args := []any{"principal", principal, "host", a.Client.Host, "request", a.Request, "detail", a.Detail}
	if !a.Denied {
		l.emit(slog.LevelInfo, "audit: change", args)
		return
	}
	l.usage.Of(principal).Denials.Add(1)
	if now >= l.until {
		l.until, l.lines, l.byPrincipal = now+event.Second, 0, map[string]int{}
	}
	if l.lines >= maxDenialLines || l.byPrincipal[principal] >= maxDenialLinesEach {
		l.suppressed++
		return
	}
	l.lines++
	l.byPrincipal[principal]++
	if l.suppressed > 0 {
		args, l.suppressed = append(args, "suppressed", l.suppressed), 0
	}
	l.emit(slog.LevelWarn, "audit: denied", args)
}

// emit writes an entry whatever logging.level is.
func (l *auditLog) emit(level slog.Level, message string, args []any) {
	entry := slog.NewRecord(time.Now(), level, message, 0)
	entry.Add(args...)
	_ = l.log.Handler().Handle(context.Background(), entry) // there is no other log to report to
}
