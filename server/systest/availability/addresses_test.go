package availability

import (
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Two pods come back at each other's IP address, and their names follow later. Connections stay open when a name
// changes.
func TestBrokersExchangeAddresses(t *testing.T) {
	var exchanged atomic.Bool
	var addresses sync.Map // by node ID
	route := func(_, to int, address string) string {
		addresses.Store(to, address)
		return forwardTo(t, func() string {
			if other, ok := addresses.Load(5 - to); ok && exchanged.Load() {
				return other.(string)
			}
			return address
		})
	}
	c := target.Start(t, highwater, target.Options{Data: process.DataDirs(t, 3), Route: route})
	c.CreateTopic(t, "before", 3)
	for _, b := range c.Brokers[1:] {
		b.Kill(t)
	}
	exchanged.Store(true)
	for _, b := range c.Brokers[1:] {
		b.Launch(t)
	}
	target.Until(t, time.Minute, "broker 2 logs that it has reached itself", func() bool {
		return strings.Contains(c.Brokers[1].Output(), "has reached broker 2 of cluster")
	})

	exchanged.Store(false)
	for _, b := range c.Brokers[1:] {
		target.Must(t, b.AwaitReady())
	}
	c.CreateTopic(t, "after", 3)
}

// forwardTo returns an address from which each connection is forwarded to the present result of destination.
func forwardTo(t *testing.T, destination func() string) string {
	listener := target.Value(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	relay := func(to, from net.Conn) {
		io.Copy(to, from)
		to.Close()
	}
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", destination())
			if err != nil {
				near.Close()
				continue
			}
			go relay(near, far)
			go relay(far, near)
		}
	}()
	return listener.Addr().String()
}
