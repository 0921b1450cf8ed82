package resource

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Host is the hardware of one machine.
type Host struct {
	Link  Link
	Paths []Path // to the other hosts, by their index
	// Disks is never empty. A machine with more directories than disks uses the disks in turn.
	Disks []Disk
	// StepTime is the CPU time of a step, and of each unit of its event.Buf.Cost.
	StepTime event.Time
	CPU      CPU
}

// CPUPeriod is the default of cpu.cfs_period_us on Linux, which Kubernetes keeps.
const CPUPeriod = 100 * event.Millisecond

// CPU limits the time of all threads of a process, as a cgroup does. A process that has used its quota stops until the
// period ends.
type CPU struct {
	Quota event.Time // for each CPUPeriod; 0 for no limit

	total, used, periodEnd event.Time
}

// Total returns the CPU time so far.
func (c *CPU) Total() event.Time { return c.total }

// Charge records that the process computes for d.
func (c *CPU) Charge(now, d event.Time) {
	if now >= c.periodEnd {
		c.periodEnd = now + CPUPeriod
		c.used = 0
	}
	c.used += d
	c.total += d
}

// ReadyAt returns the earliest time at which the process may run.
func (c *CPU) ReadyAt() event.Time {
	if c.Quota > 0 && c.used >= c.Quota {
		return c.periodEnd
	}
	return 0
}

// Link connects a host to the network.
type Link struct {
	Rate    int64      // in each direction
	Queue   event.Time // how long a full queue takes to drain
	out, in queue
}

// Sent returns the bytes that have entered the outgoing queue.
func (l *Link) Sent() int64 { return l.out.bytes }

// Received returns the bytes that have entered the incoming queue.
func (l *Link) Received() int64 { return l.in.bytes }

// Path is what lies between two links, in one direction.
type Path struct {
	Delay event.Time
	Loss  int // packets per million
	MTU   int // Packets with more bytes vanish; 0 for no limit.
	// Narrowest is a link that only the flows of this path share, such as a line between two sites.
	Narrowest Link
}

// queue is one direction of a link.
type queue struct {
	busyUntil event.Time
	flows     []*Flow // those that have had bytes in it lately
	bytes     int64
}

// share counts f among the users of the queue of l, and returns how many bytes it may have there.
func (q *queue) share(now event.Time, l *Link, f *Flow) int {
	if l.Rate == 0 {
		return maxBuffer
	}
	q.flows = slices.DeleteFunc(q.flows, func(other *Flow) bool { return other == f || other.queuedUntil < now })
	q.flows = append(q.flows, f)
	return bytesIn(l.Queue, l.Rate) / len(q.flows)
}

// add queues n bytes, and returns when the last of them has left.
func (q *queue) add(now event.Time, n int, rate int64) event.Time {
	q.bytes += int64(n)
	q.busyUntil = max(q.busyUntil, now) + timeFor(int64(n), rate)
	return q.busyUntil
}

// Disk executes operations in the order of their submission.
type Disk struct {
	Rate         int64 // of reads and writes together
	Operations   int64 // per second; 0 for no limit
	StalledUntil event.Time
	busyUntil    event.Time
}

// Submit queues an operation that reads or writes n bytes, and returns when the disk has executed it.
func (d *Disk) Submit(now event.Time, n int64) event.Time {
	d.busyUntil = max(d.busyUntil, d.StalledUntil, now) + max(timeFor(n, d.Rate), timeFor(1, d.Operations))
	return d.busyUntil
}

func timeFor(n, rate int64) event.Time {
	if rate == 0 {
		return 0
	}
	return event.Time(n) * event.Second / event.Time(rate)
}

func bytesIn(d event.Time, rate int64) int { return int(int64(d/event.Microsecond) * rate / 1e6) }
