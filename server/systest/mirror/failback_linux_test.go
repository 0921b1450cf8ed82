package mirror

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// openTerminal returns the two ends of a pseudoterminal.
func openTerminal(t *testing.T) (keyboard, terminal *os.File) {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	target.Must(t, err)
	t.Cleanup(func() { target.Must(t, keyboard.Close()) })
	target.Must(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	target.Must(t, err)
	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	target.Must(t, err)
	t.Cleanup(func() { target.Must(t, terminal.Close()) })
	return keyboard, terminal
}

// answerFailback runs a failback on a terminal. At the prompt it calls meanwhile and types the answer, or interrupts
// the command if that is empty. It returns all output.
func (c *cluster) answerFailback(code int, source *cluster, answer string, meanwhile func(), args ...string) string {
	t := c.t
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	keyboard, terminal := openTerminal(t)
	cmd := process.Command(ctx, highwater, failbackArgs(source, append(args, "-b", c.Bootstrap())...)...)
	pipe, err := cmd.StdoutPipe()
	target.Must(t, err)
	cmd.Stdin, cmd.Stderr = terminal, cmd.Stdout
	target.Must(t, cmd.Start())

	var printed strings.Builder
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		printed.WriteString(lines.Text() + "\n")
		if !strings.Contains(lines.Text(), "Type yes to continue") {
			continue
		}
		meanwhile()
		if answer == "" {
			err = cmd.Process.Signal(os.Interrupt)
		} else {
			_, err = io.WriteString(keyboard, answer)
		}
		target.Must(t, err)
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != code {
		t.Fatalf("after the answer %q: %v, want exit code %d\n%s", answer, err, code, &printed)
	}
	wantText(t, printed.String(), "Type yes to continue")
	return printed.String()
}

func TestFailback_AsksOnATerminal(t *testing.T) {
	nightly(t)
	east, west := start(t, 1), start(t, 1)
	east.CreateTopic(t, "orders", 1)
	east.write("orders", 10, "shared")
	promoteCopy(east, west)
	east.write("orders", 5, "lost")

	if printed := east.run(2, failbackArgs(west)...); strings.Contains(printed, "Type yes") {
		t.Errorf("the command asks without a terminal:\n%s", printed)
	}
	const endOfFile = "\x04"
	for _, answer := range []string{"no\n", "y\n", "\n", endOfFile, ""} {
		wantText(t, east.answerFailback(2, west, answer, func() {}), "discards 5 record(s)", "nothing was changed")
	}
	late := func() { east.write("orders", 1, "late") }
	wantText(t, east.answerFailback(10, west, "yes\n", late), "changed since the plan was shown")

	// The topic stays read-only, also after a restart, until the failback is canceled.
	east.Brokers[0].Stop(t)
	east.Brokers[0].Start(t)
	err := east.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()
	if !errors.Is(err, kerr.PolicyViolation) {
		t.Fatalf("a write to the fenced topic returns %v, want POLICY_VIOLATION", err)
	}
	wantText(t, east.run(10, "cluster", "status"), "orders (mirror back)")
	wantText(t, east.run(10, "mirror", "status", "back"), "is unfinished", "--cancel")
	wantText(t, east.run(10, "mirror", "promote", "back"), "is unfinished", "--cancel")
	wantText(t, east.run(1, "mirror", "failback", "bak", "--cancel"), `["back"]`)
	wantText(t, east.run(0, "mirror", "failback", "back", "--cancel"), "1 topic(s) writable")

	// A producer that writes only after the answer is noticed within the quiet period.
	written := make(chan struct{})
	slow := func() {
		time.AfterFunc(300*time.Millisecond, func() {
			defer close(written)
			late()
		})
	}
	wantText(t, east.answerFailback(10, west, "yes\n", slow, "--quiet-period", "10s"), "stop this cluster's producers")
	<-written

	wantText(t, east.answerFailback(0, west, "yes\n", func() {}), "discards 7 record(s)")
	if n := wantSame(t, west, east, "orders"); n != 10 {
		t.Errorf("the topic has %d records, want 10", n)
	}
}
