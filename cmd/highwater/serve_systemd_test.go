package main

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
)

func TestPriorityWriter(t *testing.T) {
	var out strings.Builder
	w := priorityWriter{&out}
	for _, h := range []slog.Handler{slog.NewTextHandler(w, nil), slog.NewJSONHandler(w, nil)} {
		slog.New(h).Info("started", "level", "ERROR")
		slog.New(h).Warn("slow")
		slog.New(h).Error("damage")
	}
	w.Write([]byte("highwater: first\nsecond\n"))
	got := strings.Join(regexp.MustCompile(`(?m)^<\d>`).FindAllString(out.String(), -1), "")
	if want := "<6><4><3><6><4><3><3><3>"; got != want {
		t.Errorf("got the priorities %s, want %s:\n%s", got, want, &out)
	}
}
