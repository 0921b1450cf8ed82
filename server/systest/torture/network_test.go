package torture

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// echo answers every line with itself.
func echo(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				_, _ = io.Copy(c, c) // until either end is closed
			}()
		}
	}()
	return l.Addr().String()
}

// caller is a connection of broker 1 to broker 2.
type caller struct {
	t *testing.T
	net.Conn
	lines *bufio.Reader
}

func call(t *testing.T, address string) *caller {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &caller{t, c, bufio.NewReader(c)}
}

// say sends a line, and returns what comes back within patience.
func (c *caller) say(line string, patience time.Duration) (string, error) {
	c.t.Helper()
	if _, err := c.Write([]byte(line + "\n")); err != nil {
		return "", err
	}
	return c.hear(patience)
}

func (c *caller) hear(patience time.Duration) (string, error) {
	if err := c.SetReadDeadline(time.Now().Add(patience)); err != nil {
		c.t.Fatal(err)
	}
	return c.lines.ReadString('\n')
}

const (
	soon = 100 * time.Millisecond
	long = 20 * time.Second
)

func (c *caller) mustSay(line string) (took time.Duration) {
	c.t.Helper()
	begun := time.Now()
	if got, err := c.say(line, long); err != nil || got != line+"\n" {
		c.t.Fatalf("%q comes back as %q, %v", line, got, err)
	}
	return time.Since(begun)
}

func TestNetwork_HoldsEachDirection(t *testing.T) {
	n := NewNetwork(t)
	c := call(t, n.Way(1, 2, echo(t)))
	n.Way(2, 1, echo(t))
	c.mustSay("before")
	for _, way := range [][2]int{{1, 2}, {2, 1}} {
		n.Hold(way[0], way[1])
		if got, err := c.say("held", soon); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("%v is held, and %q comes back: %v", way, got, err)
		}
		n.Mend()
		if got, err := c.hear(long); got != "held\n" {
			t.Fatalf("what was held does not arrive afterwards: %q, %v", got, err)
		}
	}
}

func TestNetwork_Delays(t *testing.T) {
	n := NewNetwork(t)
	c := call(t, n.Way(1, 2, echo(t)))
	n.Delay(1, 2, soon)
	n.Delay(2, 1, soon)
	if took := c.mustSay("late"); took < 2*soon {
		t.Errorf("%s there and back, and each way takes %s", took, soon)
	}
}

func TestNetwork_Cuts(t *testing.T) {
	n := NewNetwork(t)
	address := n.Way(1, 2, echo(t))
	n.Way(2, 1, echo(t))
	c := call(t, address)
	c.mustSay("before")
	n.Cut(1, 2)
	if _, err := c.hear(long); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a connection outlives the cut: %v", err)
	}
	if other, err := net.Dial("tcp", address); err == nil { // the reset may come a moment later
		if _, err := (&caller{t, other, bufio.NewReader(other)}).say("new", long); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a new connection is made: %v", err)
		}
		_ = other.Close()
	}
	n.Mend()
	call(t, address).mustSay("after")
}

// Who ends a connection is heard of as late as what it said.
func TestNetwork_AnEndIsHeldToo(t *testing.T) {
	n := NewNetwork(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c := call(t, n.Way(1, 2, l.Addr().String()))
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	n.Hold(2, 1)
	_ = far.Close()
	if _, err := c.hear(soon); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the end of a connection passes: %v", err)
	}
	n.Mend()
	if _, err := c.hear(long); !errors.Is(err, io.EOF) {
		t.Fatalf("it is not heard of afterwards: %v", err)
	}
}
