package network

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The files links*_test.go join network namespaces by links with a rate, a queue and a delay.
//
//	host 1 --TUN--> its link, outbound --> the path from 1 to 2 --> 2's link, inbound --TUN--> host 2
//
// TCP is the kernel's, with CUBIC. A goroutine of the test relays the packets, so the kernel needs no netem.
//
// TestMain calls Isolate and then starts the tests in a new process, as device.Main does. newNetwork creates the hosts
// of one test. The last host is the namespace of the test process, so ordinary clients reach the others. Program, Dial
// and Listen act on any host. The hosts disappear when the test ends.
//
// No host has a route to the outside or a name in the file system. The relay passes only TCP over IPv4, and
// does not reorder or corrupt packets. Tests that use it cannot run in parallel.

// Shape describes one direction of a link or a path. The zero value has no limit and no delay.
type Shape struct {
	Mbit  float64       // the rate in Mbit/s, including Ethernet's overhead
	Queue time.Duration // a packet that would wait longer for that rate is dropped; 20 ms by default
	Delay time.Duration // one way
	MTU   int           // larger IP packets are dropped without an ICMP message
}

// Network is a set of hosts, which are numbered from 1. It is safe for concurrent use.
type Network struct {
	hosts   []*host
	began   time.Time
	stopped atomic.Bool

	mu              sync.Mutex // also guards the stages of the hosts
	inTransit       transitQueue
	sequence        int
	delivered, late int // packets
}

type host struct {
	namespace, tun int // descriptors
	out, in        stage
	paths          []stage // by destination
}

// hostIP returns the address of a host, from the range that RFC 5737 reserves for examples.
func hostIP(host int) string { return fmt.Sprintf("192.0.2.%d", host) }

// newNetwork creates up to 254 hosts with unlimited links, until the test ends. The test process is on the last one.
func newNetwork(t testing.TB, hosts int) *Network {
	t.Helper()
	n := &Network{began: time.Now()}
	var relay sync.WaitGroup
	t.Cleanup(func() {
		n.stopped.Store(true)
		relay.Wait()
		for _, h := range n.hosts {
			_ = unix.Close(h.tun)       // It may not have been opened.
			_ = unix.Close(h.namespace) // It may not have been opened.
		}
	})
	for number := 1; number <= hosts; number++ {
		h := &host{namespace: -1, tun: -1, paths: make([]stage, hosts)}
		n.hosts = append(n.hosts, h)
		var err error
		if number == hosts {
			err = h.attach(hostIP(number))
		} else {
			err = inNamespace(newNamespace, func() error { return h.attach(hostIP(number)) })
		}
		if err != nil {
			t.Fatalf("create host %d: %v", number, err)
		}
	}
	relay.Go(func() {
		if err := n.relay(); err != nil {
			t.Errorf("relay packets: %v", err)
		}
	})
	return n
}

// SetLink shapes both directions of a host's link, which all its traffic shares.
func (n *Network) SetLink(host int, s Shape) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[host-1].out.shape = s
	n.hosts[host-1].in.shape = s
}

// SetPaths shapes both directions of the paths between host and each of the others.
func (n *Network) SetPaths(host int, s Shape, others ...int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, other := range others {
		n.hosts[host-1].paths[other-1].shape = s
		n.hosts[other-1].paths[host-1].shape = s
	}
}

// Sent returns the bytes of TCP payload that have passed the path between two hosts, including retransmissions.
func (n *Network) Sent(from, to int) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hosts[from-1].paths[to-1].payload
}

// String summarizes the traffic so far. Many late packets mean that the machine was too busy for a measurement.
func (n *Network) String() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	var out, in, dropped []int
	for _, h := range n.hosts {
		out = append(out, h.out.payload/1e6)
		in = append(in, h.in.payload/1e6)
		dropped = append(dropped, h.out.dropped+h.in.dropped)
	}
	return fmt.Sprintf("MB sent %v, MB received %v, segments dropped %v; %d%% of the packets were over %s late",
		out, in, dropped, 100*n.late/max(n.delivered, 1), lateAfter)
}

// Program returns the path of an executable that replaces itself with binary on a host. The process has a session of
// its own and a raised priority, so that the load generators and other programs delay it less.
func (n *Network) Program(t testing.TB, host int, binary string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), filepath.Base(binary))
	const script = `#!/bin/sh
exec setsid sh -c 'echo -5 2>/dev/null >/proc/self/autogroup; exec "$@"' - \
	nice -n -5 nsenter --net=/proc/%d/fd/%d '%s' "$@"
`
	text := fmt.Appendf(nil, script, os.Getpid(), n.hosts[host-1].namespace, strings.ReplaceAll(binary, "'", `'\''`))
	if err := os.WriteFile(path, text, 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// Dial opens a TCP connection from a host to an IP address and port. The caller closes it.
func (n *Network) Dial(host int, address string) (c net.Conn, err error) {
	err = inNamespace(n.hosts[host-1].namespace, func() error {
		c, err = net.DialTimeout("tcp4", address, 10*time.Second)
		return err
	})
	return c, err
}

// Listen listens on a free TCP port of a host. The caller closes the listener.
func (n *Network) Listen(host int) (l net.Listener, err error) {
	err = inNamespace(n.hosts[host-1].namespace, func() error {
		l, err = net.Listen("tcp4", hostIP(host)+":0")
		return err
	})
	return l, err
}
