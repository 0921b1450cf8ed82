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

// echo starts an echo server and returns its address.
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

// echoClient stands in for a connection from broker 1 to broker 2.
type echoClient struct {
	t *testing.T
	net.Conn
	lines *bufio.Reader
}

func dialEcho(t *testing.T, address string) *echoClient {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &echoClient{t, c, bufio.NewReader(c)}
}

// roundTrip sends a line and reads one within timeout.
func (c *echoClient) roundTrip(line string, timeout time.Duration) (string, error) {
	c.t.Helper()
	if _, err := c.Write([]byte(line + "\n")); err != nil {
		return "", err
	}
	return c.readLine(timeout)
}

func (c *echoClient) readLine(timeout time.Duration) (string, error) {
	if err := c.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		c.t.Fatal(err)
	}
	return c.lines.ReadString('\n')
}

const (
	soon = 100 * time.Millisecond
	long = 20 * time.Second
)

func (c *echoClient) mustEcho(line string) (took time.Duration) {
	c.t.Helper()
	begun := time.Now()
	if got, err := c.roundTrip(line, long); err != nil || got != line+"\n" {
		c.t.Fatalf("sent %q, got %q, %v", line, got, err)
	}
	return time.Since(begun)
}

func TestNetwork_HoldsEachDirection(t *testing.T) {
	n := NewNetwork(t)
	c := dialEcho(t, n.Route(1, 2, echo(t)))
	n.Route(2, 1, echo(t))
	c.mustEcho("before")
	for _, way := range [][2]int{{1, 2}, {2, 1}} {
		n.Hold(way[0], way[1])
		if got, err := c.roundTrip("held", soon); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("direction %v is held: got %q, %v; want a timeout", way, got, err)
		}
		n.Restore()
		if got, err := c.readLine(long); got != "held\n" {
			t.Fatalf("after Restore: got %q, %v; want the held line", got, err)
		}
	}
}

func TestNetwork_Delays(t *testing.T) {
	n := NewNetwork(t)
	c := dialEcho(t, n.Route(1, 2, echo(t)))
	n.Delay(1, 2, soon)
	n.Delay(2, 1, soon)
	if took := c.mustEcho("late"); took < 2*soon {
		t.Errorf("round trip took %s, want at least twice %s", took, soon)
	}
}

func TestNetwork_Cuts(t *testing.T) {
	n := NewNetwork(t)
	address := n.Route(1, 2, echo(t))
	n.Route(2, 1, echo(t))
	c := dialEcho(t, address)
	c.mustEcho("before")
	n.Cut(1, 2)
	if _, err := c.readLine(long); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("existing connection survived Cut: %v", err)
	}
	if other, err := net.Dial("tcp", address); err == nil { // the reset may come a moment later
		if _, err := (&echoClient{t, other, bufio.NewReader(other)}).roundTrip("new", long); err == nil ||
			errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("new connection survived Cut: %v", err)
		}
		_ = other.Close()
	}
	n.Restore()
	dialEcho(t, address).mustEcho("after")
}

// Hold delays a close just like data.
func TestNetwork_HoldsClose(t *testing.T) {
	n := NewNetwork(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c := dialEcho(t, n.Route(1, 2, l.Addr().String()))
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	n.Hold(2, 1)
	_ = far.Close()
	if _, err := c.readLine(soon); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("read while held: got %v, want a timeout", err)
	}
	n.Restore()
	if _, err := c.readLine(long); !errors.Is(err, io.EOF) {
		t.Fatalf("read after Restore: got %v, want EOF", err)
	}
}
