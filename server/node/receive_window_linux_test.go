package node

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestReceiveWindow_FollowsTheRateAndIsRestored(t *testing.T) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	client := must(net.Dial("tcp", listener.Addr().String()))
	defer client.Close()
	socket := must(listener.Accept())
	defer socket.Close()
	clamp := func() (bytes int) {
		withDescriptor(socket, func(fd uintptr) {
			bytes = must(unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP))
		})
		return bytes
	}

	var w receiveWindow
	now := time.Now()
	w.narrow(socket, 100e6)
	wide := clamp()
	w.narrow(socket, 1000)
	w.restore(socket, now)
	w.restore(socket, now.Add(narrowTime/2))
	if got := clamp(); wide < 2e6 || got < 128<<10 || got > 256<<10 {
		t.Errorf("got windows of %d and %d bytes, want 2 MB and a few segments of the loopback device", wide, got)
	}
	w.restore(socket, now.Add(narrowTime))
	if got := clamp(); got != wide {
		t.Errorf("got a window of %d bytes after %s, want %d again", got, narrowTime, wide)
	}
}

func TestReceiveWindow_StaysWideForAClientThatPauses(t *testing.T) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	socket := must(net.Dial("tcp", listener.Addr().String()))
	defer socket.Close()
	const wait = 30 * time.Millisecond
	for pause, want := range map[time.Duration]bool{wait / 2: true, 2 * time.Second: false} {
		var w receiveWindow
		now := time.Now()
		for range 20 {
			w.afterWait(socket, 1e6, now, now.Add(wait))
			now = now.Add(wait + pause)
		}
		if got := w.widest > 0; got != want {
			t.Errorf("with pauses of %s between waits of %s: got narrowed=%t, want %t", pause, wait, got, want)
		}
	}
}
