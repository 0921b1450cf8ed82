package peers

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// askNow asks and sends on the goroutine of who asks: to wake another one costs more than a small question does. It waits for nothing, and reports
// false where it would have to, or where there is no connection yet. What the socket does not take is left to run.
func (w *way) askNow(a asked) bool {
	if !w.pen.TryLock() {
		return false
	}
	defer w.pen.Unlock()
	w.mu.Lock()
	socket, ok := w.socket.(syscall.Conn)
	if !ok || !w.line.Holds() || w.closing || len(w.rest)+len(w.queue) > 0 || a.address != w.address {
		w.mu.Unlock()
		return false
	}
	w.line.Ask(w.peers.config.Now(), a.question.RequestID, a.question)
	p := w.line.Wants().Send
	w.tell()
	if w.rest = p[try(socket, p):]; len(w.rest) > 0 {
		w.ring()
	}
	return true
}

// try writes what the socket takes of p without waiting. An error is run's, which will meet it again.
func try(socket syscall.Conn, p []byte) (n int) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Write(func(fd uintptr) (done bool) {
		n, _ = unix.Write(int(fd), p)
		return true
	})
	return max(n, 0)
}
