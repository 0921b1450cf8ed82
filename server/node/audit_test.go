package node

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/metrics"
)

func TestAudit_IgnoresTheLoggingLevel(t *testing.T) {
	var text strings.Builder
	handler := slog.NewTextHandler(&text, &slog.HandlerOptions{Level: slog.LevelError})
	l := auditLog{log: slog.New(handler), usage: &metrics.Principals{}}
	for _, denied := range []bool{false, true} {
		l.write(0, event.Audit{Client: &event.Identity{Principal: "User:u"}, Denied: denied})
	}
	if strings.Count(text.String(), "principal=User:u") != 2 {
		t.Errorf("got %q, want two entries", &text)
	}
}
