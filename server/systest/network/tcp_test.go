package network

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// serve calls handle for each connection to the returned address of a host, until the test ends.
func (c *cluster) serve(host int, handle func(net.Conn)) string {
	l := target.Value(c.network.Listen(host))
	c.t.Cleanup(func() { l.Close() })
	go func() {
		for socket, err := l.Accept(); err == nil; socket, err = l.Accept() {
			go func() {
				defer socket.Close()
				handle(socket)
			}()
		}
	}()
	return l.Addr().String()
}

// measureTCPRate returns the MB/s of one TCP connection between two brokers' hosts, after its slow start.
func (c *cluster) measureTCPRate() float64 {
	socket := target.Value(c.network.Dial(1, c.serve(2, func(socket net.Conn) {
		for data := make([]byte, 1<<20); ; {
			if _, err := socket.Write(data); err != nil {
				return
			}
		}
	})))
	defer socket.Close()
	receive := func(d time.Duration) float64 {
		target.Must(c.t, socket.SetDeadline(time.Now().Add(d)))
		n, err := io.Copy(io.Discard, socket)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			c.t.Fatalf("plain TCP ended early: %v", err)
		}
		return float64(n) / 1e6 / d.Seconds()
	}
	receive(time.Second/2 + 25*c.rtt)
	rate := receive(2 * time.Second)
	if b, ok := c.t.(*testing.B); ok {
		b.ReportMetric(rate, "tcp-MB/s")
	}
	return rate
}

// measureTCPRoundTrip returns the median time in which one broker's host gets a byte back from another's.
func (c *cluster) measureTCPRoundTrip() time.Duration {
	socket := target.Value(c.network.Dial(1, c.serve(2, func(socket net.Conn) { io.Copy(socket, socket) })))
	defer socket.Close()
	target.Must(c.t, socket.SetDeadline(time.Now().Add(time.Minute)))
	var times []time.Duration
	for range 15 {
		began := time.Now()
		target.Value(socket.Write([]byte{0}))
		target.Value(socket.Read([]byte{0}))
		times = append(times, time.Since(began))
	}
	return quantile(times, 0.5)
}

// The other tests rely on links that are no faster than their settings.
func TestLinks_LimitPlainTCP(t *testing.T) {
	c := newCluster(t, 100, far)
	rtt, rate := c.measureTCPRoundTrip(), c.measureTCPRate()
	t.Logf("plain TCP: %.2f MB/s, round trip %s", rate, rtt)
	// Data that waited for a retransmission can add to the link's 11.8 MB/s.
	if rtt < far || rate == 0 || rate > 14 {
		t.Errorf("got %.1f MB/s and a round trip of %s, want up to 14 MB/s and at least %s", rate, rtt, far)
	}
}
