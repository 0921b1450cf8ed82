package main

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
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

// underNohup is set if the commands that the tests start ignore SIGHUP. It must be read before any test runs: after a
// call of signal.Notify, signal.Ignored reports false even once the signal is ignored again.
var underNohup = signal.Ignored(syscall.SIGHUP)

// A terminal that closes sends SIGHUP and stops reading the output. Ctrl-C in a pipeline also ends the reader.
func TestVerify_ChecksAndCleansUpWithoutReader(t *testing.T) {
	address, dir := sharedServer(t).Address, t.TempDir()
	stop := syscall.SIGHUP
	if underNohup {
		stop = syscall.SIGTERM
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "verify", "-b", address, "--duration", "1m", "--dir", dir)
	progress, err := cmd.StderrPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(progress); lines.Scan(); {
		if strings.Contains(lines.Text(), "inject faults now") {
			break
		}
	}
	if err := errors.Join(progress.Close(), cmd.Process.Signal(stop)); err != nil {
		t.Fatal(err)
	}
	err = cmd.Wait()
	if pages, _ := filepath.Glob(filepath.Join(dir, "*", "report.html")); len(pages) != 1 ||
		cmd.ProcessState.ExitCode() != cli.ExitPartial {
		t.Errorf("the command has ended with %v, and has written %v", err, pages)
	}
	if _, list, _ := runCommand("topic", "list", "-b", address); strings.Contains(list, "highwater-verify") {
		t.Errorf("a topic is left:\n%s", list)
	}
}

func TestVerify_FailsOnStall(t *testing.T) {
	code, stdout, stderr := runCommand("verify", "-b", sharedServer(t).Address, "--duration", "500ms",
		"--max-stall", "1ms", "--dir", t.TempDir(), "--output", "json")
	if code != cli.ExitFinding || !strings.Contains(stdout, `"verdict": "stalled"`) {
		t.Errorf("exit %d:\n%s%s", code, stdout, stderr)
	}
}
