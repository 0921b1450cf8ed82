package highwatertest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime/debug"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/timeline"
)

const (
	// restartDelay is how long an instance stays down after it has returned an error.
	restartDelay = time.Second
	// exitTimeout is how long Close waits for the processes that it has killed.
	exitTimeout = 5 * time.Minute
)

var errProcessEnded = errors.New("the process has been killed or has returned")

// Instance is a copy of an application that the cluster supervises, so that faults can kill it.
type Instance struct {
	cluster *Cluster
	name    string
	main    func(context.Context, *Process) error
	done    chan struct{}

	// The cluster's lock guards the rest.
	current *Process // nil while it is down
	starts  int
	running int // calls of main that have not returned, including killed ones
	stopped bool
	panic   error
	periods ring[timeline.Period] // for the page
}

// Process is one run of an Instance, from its start until it is killed or returns.
type Process struct {
	instance *Instance
	cancel   context.CancelFunc
	ended    bool
}

// Run starts an instance of an application, which faults can name with [Client]. It calls main in a new goroutine, and
// again for each restart. main must connect with [Process.Dial], and keep in its own variables whatever a real process
// would lose.
//
// [Kill] closes the connections of a process, refuses new ones and cancels its context. Go cannot stop a goroutine, so
// anything else that main changes, such as a fake database, must refuse calls with a canceled context. The next process
// starts when the fault ends, without waiting for main to return. main must return eventually, for which it may have to
// close its clients: context.AfterFunc(ctx, client.Close).
//
// If main returns an error, the timeline shows it and the instance restarts a second later. If it returns nil, the
// instance is done. A panic ends the instance, and Close reports it.
func (c *Cluster) Run(name string, main func(ctx context.Context, p *Process) error) *Instance {
	c.lock()
	defer c.unlock()
	i := &Instance{cluster: c, name: name, main: main, done: make(chan struct{})}
	if c.closed {
		i.stop()
		return i
	}
	c.instances = append(c.instances, i)
	c.network.addClient(name)
	i.start()
	return i
}

// Done returns a channel that is closed when the instance will not restart and all its processes have returned.
func (i *Instance) Done() <-chan struct{} { return i.done }

// Stop cancels the context of the instance, as SIGTERM would, and waits until it is done. Its connections keep
// working, so that it can commit and leave its group.
func (i *Instance) Stop() {
	i.cluster.lock()
	i.stop()
	i.cluster.unlock()
	<-i.done
}

// Name returns the name of the instance.
func (p *Process) Name() string { return p.instance.name }

// Addrs is [Cluster.Addrs].
func (p *Process) Addrs() []string { return p.instance.cluster.Addrs() }

// Dial is [Cluster.Dial] for connections that have the name of the instance and end with the process.
func (p *Process) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return p.instance.cluster.dial(ctx, network, addr, p)
}

// Logf adds a line to the timeline, unless the process has ended. Use it for what the brokers cannot see, such as side
// effects.
func (p *Process) Logf(format string, args ...any) {
	c, text := p.instance.cluster, fmt.Sprintf(format, args...)
	c.lock()
	defer c.unlock()
	if !p.ended {
		c.history.add(Entry{Kind: EntryLog, Client: p.Name(), Broker: noBroker, Text: text})
	}
}

func (i *Instance) log(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	i.cluster.history.add(Entry{Kind: EntryProcess, Client: i.name, Broker: noBroker, Text: text})
}

// beginPeriod records that the instance is up or down from now on.
func (i *Instance) beginPeriod(kind timeline.Kind, label string) {
	if i.cluster.closed {
		return
	}
	now := event.Time(i.cluster.elapsed())
	if i.periods.added > 0 {
		i.periods.recent(0).To = now
	}
	i.periods.add(timeline.Period{From: now, To: event.Never, Kind: kind, Label: label})
}

func (i *Instance) start() {
	if i.stopped {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &Process{instance: i, cancel: cancel}
	i.current = p
	i.starts++
	i.running++
	i.log("starts (process %d)", i.starts)
	i.beginPeriod(timeline.KindUp, fmt.Sprint("process ", i.starts))
	go p.run(ctx)
}

func (p *Process) run(ctx context.Context) {
	var err error
	defer func() {
		var panicked error
		if r := recover(); r != nil {
			panicked = fmt.Errorf("instance %s panicked: %v\n%s", p.Name(), r, debug.Stack())
		}
		p.onReturned(err, panicked)
	}()
	err = p.instance.main(ctx, p)
}

func (p *Process) onReturned(err, panicked error) {
	i, c := p.instance, p.instance.cluster
	c.lock()
	defer c.unlock()
	switch {
	case panicked != nil:
		i.log("panics")
		i.panic = panicked
		i.stop()
	case p.ended:
	case err == nil || i.stopped:
		i.log("exits")
		i.stop()
	default:
		i.log("exits with an error: %v", err)
		time.AfterFunc(restartDelay, func() {
			c.lock()
			defer c.unlock()
			i.start()
		})
	}
	p.end()
	for _, k := range c.network.conns {
		if k.process == p {
			k.closed = true // what it has written is still sent
			c.network.noteWritten(k)
			k.changed.Broadcast()
		}
	}
	i.running--
	if i.stopped && i.running == 0 {
		close(i.done)
	}
}

func (p *Process) end() {
	p.ended = true
	p.cancel()
	if p.instance.current == p {
		p.instance.current = nil
		p.instance.beginPeriod(timeline.KindDown, "down")
	}
}

// stop prevents restarts, and asks the current process to return.
func (i *Instance) stop() {
	if i.current != nil {
		i.current.cancel()
	}
	if !i.stopped && i.running == 0 {
		close(i.done)
	}
	i.stopped = true
}

// kill ends the current process, if there is one.
func (i *Instance) kill() {
	if p := i.current; p != nil {
		p.end()
		i.cluster.network.disconnect(func(k *conn) bool { return k.process == p })
	}
}

// killInstances kills and returns the running instances that match a name or pattern, or returns why there are none.
func (c *Cluster) killInstances(pattern string) (killed []*Instance, err error) {
	err = fmt.Errorf("client %q was not started by Cluster.Run, so only its own test can kill it: use isolate or "+
		"disconnect", pattern)
	for _, i := range c.instances {
		if !matchesClient(pattern, i.name) {
			continue
		}
		err = fmt.Errorf("instance %q is not running", i.name)
		if i.current != nil {
			i.kill()
			killed = append(killed, i)
		}
	}
	if killed == nil {
		return nil, err
	}
	return killed, nil
}

// awaitInstances waits until the instances of a closed cluster are done, and reports those that failed.
func (c *Cluster) awaitInstances() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), exitTimeout)
	defer cancel()
	for _, i := range c.instances {
		select {
		case <-i.done:
			err = errors.Join(err, i.panic)
		case <-ctx.Done():
			return errors.Join(err, fmt.Errorf("instance %s has not returned %s after its context was canceled: "+
				"close its clients when the context ends", i.name, exitTimeout))
		}
	}
	return err
}
