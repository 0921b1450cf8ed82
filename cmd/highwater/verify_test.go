package main

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
)

func TestVerify_ChecksAndCleansUpAfterInterrupt(t *testing.T) {
	address, dir := sharedServer(t).Address, t.TempDir()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	out, root := &watchWriter{want: "inject faults now", seen: make(chan struct{})}, newRoot()
	root.SetArgs([]string{"verify", "-b", address, "--duration", "1h", "--dir", dir})
	root.SetOut(out)
	root.SetErr(out)
	go func() {
		select {
		case <-out.seen:
			interrupt()
		case <-ctx.Done():
		}
	}()
	code := cli.ReportError(out, root.ExecuteContext(ctx))
	text := out.text.String()
	if code != cli.ExitPartial || !strings.Contains(text, "pass: ") || !strings.Contains(text, "interrupted after") {
		t.Errorf("exit %d:\n%s", code, text)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*", "r*"))
	if len(files) < 3 {
		t.Errorf("want two reports and a history, got %v", files)
	}
	for _, kind := range []string{"topic", "group"} {
		if _, list, _ := runCommand(kind, "list", "-b", address); strings.Contains(list, "highwater-verify") {
			t.Errorf("a %s is left:\n%s", kind, list)
		}
	}
}

func TestVerify_FailsOnStall(t *testing.T) {
	code, stdout, stderr := runCommand("verify", "-b", sharedServer(t).Address, "--duration", "500ms",
		"--max-stall", "1ms", "--dir", t.TempDir(), "--output", "json")
	if code != cli.ExitFinding || !strings.Contains(stdout, `"verdict": "stalled"`) {
		t.Errorf("exit %d:\n%s%s", code, stdout, stderr)
	}
}
