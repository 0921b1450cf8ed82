package network

import (
	"cmp"
	"container/heap"
	"errors"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	defaultQueue = 20 * time.Millisecond
	// longestRun limits the transmission time of the segments that travel on as one packet.
	longestRun = 3 * time.Millisecond
	// The relay sleeps for at least minWait, which saves wake-ups, and for at most maxWait, so that it can be stopped.
	minWait, maxWait = 400 * time.Microsecond, 100 * time.Millisecond
	// lateAfter is the delay beyond its due time at which a packet counts as late.
	lateAfter = 5 * time.Millisecond
)

// stage is one direction of a link or path: a first-in, first-out queue that drops at its tail, and then a delay.
type stage struct {
	shape     Shape
	busyUntil time.Duration // since Network.began, like all times here
	payload   int           // bytes that have passed
	dropped   int           // segments
}

// transit is a packet that reaches the first of its remaining stages, or else its destination, at a given time.
type transit struct {
	at       time.Duration
	sequence int
	packet   packet
	stages   []*stage
}

// transitQueue implements heap.Interface.
type transitQueue []*transit

func (q transitQueue) Len() int      { return len(q) }
func (q transitQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *transitQueue) Push(x any)   { *q = append(*q, x.(*transit)) }

func (q transitQueue) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].sequence < q[j].sequence
}

func (q *transitQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = slices.Delete(*q, len(*q)-1, len(*q))
	return last
}

// relay moves all packets until it is stopped. It waits in ppoll, because Go's timers are only exact to a millisecond.
func (n *Network) relay() error {
	buffer := make([]byte, 1<<17)
	var polled []unix.PollFd
	for _, h := range n.hosts {
		polled = append(polled, unix.PollFd{Fd: int32(h.tun), Events: unix.POLLIN})
	}
	for !n.stopped.Load() {
		wait := maxWait
		if len(n.inTransit) > 0 {
			wait = min(max(n.inTransit[0].at-time.Since(n.began), minWait), maxWait)
		}
		_, err := unix.Ppoll(polled, new(unix.NsecToTimespec(int64(wait))), nil)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		n.mu.Lock()
		for i, h := range n.hosts {
			if polled[i].Revents != 0 {
				n.readPackets(h, buffer)
			}
		}
		n.advancePackets(time.Since(n.began))
		n.mu.Unlock()
	}
	return nil
}

// readPackets takes a bounded number of packets from a host, so that the other hosts do not wait.
func (n *Network) readPackets(from *host, buffer []byte) {
	for range 64 {
		size, err := unix.Read(from.tun, buffer)
		if err != nil {
			return // No packet is waiting.
		}
		p := packet(buffer[:size])
		if !p.isTCP() || p[ipHost] == 0 || int(p[ipHost]) > len(n.hosts) {
			continue
		}
		to := p[ipHost] - 1
		n.schedule(time.Since(n.began), slices.Clone(p), []*stage{&from.out, &from.paths[to], &n.hosts[to].in})
	}
}

func (n *Network) schedule(at time.Duration, p packet, stages []*stage) {
	n.sequence++
	heap.Push(&n.inTransit, &transit{at, n.sequence, p, stages})
}

// advancePackets takes the packets that are due to their next stage or their destination.
func (n *Network) advancePackets(now time.Duration) {
	for len(n.inTransit) > 0 && n.inTransit[0].at <= now {
		t := heap.Pop(&n.inTransit).(*transit)
		if len(t.stages) > 0 {
			n.passStage(t)
			continue
		}
		_, _ = unix.Write(n.hosts[t.packet[ipHost]-1].tun, t.packet) // An error is a lost packet.
		n.delivered++
		if now-t.at > lateAfter {
			n.late++
		}
	}
}

// passStage takes t through its next stage. Each segment is dropped on its own, and the others travel on in runs.
func (n *Network) passStage(t *transit) {
	s := t.stages[0]
	s.busyUntil = max(s.busyUntil, t.at)
	start, each, segments := t.packet.layout()
	first, runBegan := 0, s.busyUntil
	endRun := func(end, next int) {
		if end > first {
			n.schedule(s.busyUntil+s.shape.Delay, t.packet.slice(first, end), t.stages[1:])
		}
		first = next
		runBegan = s.busyUntil
	}
	for i := range segments {
		payload := min(each, len(t.packet)-start-i*each)
		size := start - ipStart + payload
		var takes time.Duration
		if s.shape.Mbit > 0 {
			takes = time.Duration(float64(size+ethernetOverhead) * 8000 / s.shape.Mbit)
		}
		full := s.busyUntil+takes-t.at > cmp.Or(s.shape.Queue, defaultQueue)
		if full || s.shape.MTU > 0 && size > s.shape.MTU {
			s.dropped++
			endRun(i, i+1)
			continue
		}
		s.payload += payload
		s.busyUntil += takes
		if i == segments-1 || s.busyUntil-runBegan >= longestRun {
			endRun(i+1, i+1)
		}
	}
}
