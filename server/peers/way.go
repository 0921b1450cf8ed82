package peers

import (
	"net"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
)

// lastWords is how long a way may take for what was asked before it was closed: a broker that stops says so.
const lastWords = 100 * time.Millisecond

// asked is a question, and where its peer is.
type asked struct {
	address  string
	question *api.Question
}

// way is one line with its sockets. One goroutine runs it, another one reads. Who asks while nothing else is being sent sends the question by itself
// (at_once.go).
type way struct {
	peers *Peers
	place place
	wake  chan struct{}

	pen  sync.Mutex // who has it takes what the line wants, and does it; locked before mu
	rest []byte     // of a question that the socket did not take at once: it goes before all others. The pen's

	mu      sync.Mutex
	line    *peer.Line
	queue   []asked
	closing bool
	socket  net.Conn // of the line's connection; nil for none
	address string   // where the peer was when it was asked last
}

func newWay(p *Peers, at place) *way {
	limits := peer.Limits{Timeout: at.lane.Timeout(), Dial: dialPatience}
	if at.lane.Passing() {
		limits.Memory = p.config.Memory
	}
	return &way{peers: p, place: at, wake: make(chan struct{}, 1), line: peer.New(at.peer, limits)}
}

// push asks. It waits for nothing.
func (w *way) push(a asked) {
	if w.askNow(a) {
		return
	}
	w.mu.Lock()
	w.queue = append(w.queue, a)
	w.mu.Unlock()
	w.ring()
}

func (w *way) close() {
	w.mu.Lock()
	w.closing = true
	w.mu.Unlock()
	w.ring()
}

// forsake gives up what was asked. The way goes on with what is asked next.
func (w *way) forsake() {
	w.mu.Lock()
	w.line.Close(w.peers.config.Now())
	w.tell()
	w.ring()
}

func (w *way) ring() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// run does what the line wants until the way is closed.
func (w *way) run() {
	defer w.peers.config.Guard()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		due, over := w.work()
		if over {
			return
		}
		if due > 0 {
			timer.Reset(due)
			select {
			case <-w.wake:
			case <-timer.C:
			}
		}
	}
}

// work does one thing that the line wants. due is when to look again though nothing happens, 0 for at once.
func (w *way) work() (due time.Duration, over bool) {
	w.pen.Lock()
	defer w.pen.Unlock()
	if p := w.rest; len(p) > 0 {
		w.rest = nil
		w.send(p, false)
		return 0, false
	}
	wants, due, over := w.look()
	switch {
	case wants.Dial && !over:
		w.dial()
	case len(wants.Send) > 0:
		w.send(wants.Send, over)
	case over:
		w.hangUp()
		return 0, true
	default:
		return due, false
	}
	return 0, false
}

// look asks what waits, and takes what the line wants. due is when to look again though nothing happens.
func (w *way) look() (wants peer.Wants, due time.Duration, over bool) {
	w.mu.Lock()
	now := w.peers.config.Now()
	for i, a := range w.queue {
		if w.address != a.address {
			w.line.Close(now) // the peer has moved
			w.address = a.address
		}
		w.line.Ask(now, a.question.RequestID, a.question)
		w.queue[i] = asked{}
	}
	w.queue = w.queue[:0]
	silent := w.line.Tick(now) && w.place.lane.Prompt()
	wants = w.line.Wants()
	if wants.HangUp {
		w.drop()
	}
	due = time.Duration(w.place.lane.Timeout()) // what is asked at once meanwhile is not late before
	if at := w.line.NextDeadline(); at != event.Never {
		due = time.Duration(max(at-now, 1))
	}
	over = w.closing
	w.tell()
	if silent {
		w.peers.forsake(w.place)
	}
	return wants, due, over
}

// tell gives the core what has ended, and mu back.
func (w *way) tell() {
	done := w.line.Answered()
	w.mu.Unlock()
	for _, ev := range done {
		w.peers.config.Tell(ev)
	}
}

// drop closes the socket. mu is held.
func (w *way) drop() {
	if w.socket != nil {
		_ = w.socket.Close() // nothing that was sent is waited for any more
		w.socket = nil
	}
}

func (w *way) hangUp() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.drop()
}

// dial makes the connection that the line wants.
func (w *way) dial() {
	socket, err := dialer().DialContext(w.peers.open, "tcp", w.address)
	if err != nil {
		w.ended(nil, err)
		w.peers.reached(w.place.peer, w.address, false, err.Error())
		return
	}
	w.mu.Lock()
	if !w.line.Holds() { // it was forsaken meanwhile
		w.mu.Unlock()
		_ = socket.Close() // it carried nothing
		return
	}
	w.socket = socket
	w.line.Connected()
	w.mu.Unlock()
	w.peers.reached(w.place.peer, w.address, true, "")
	w.peers.running.Go(func() { w.read(socket) })
}

// send writes bytes, which may take as long as the line is patient.
func (w *way) send(p []byte, last bool) {
	w.mu.Lock()
	socket := w.socket
	w.mu.Unlock()
	if socket == nil {
		return // it has ended meanwhile
	}
	patience := time.Duration(w.place.lane.Timeout())
	if last {
		patience = lastWords
	}
	err := socket.SetWriteDeadline(time.Now().Add(patience))
	if err == nil {
		_, err = socket.Write(p)
	}
	if err != nil {
		w.ended(socket, err)
	}
}

// read hands the line what comes from socket, until it ends.
func (w *way) read(socket net.Conn) {
	defer w.peers.config.Guard()
	for space := w.received(socket, 0); space != nil; {
		n, err := socket.Read(space)
		space = w.received(socket, n)
		if err != nil {
			w.ended(socket, err)
			return
		}
	}
}

// received tells the line that n bytes came from socket, and gives the memory for what follows: nil if the line has another socket, or none.
func (w *way) received(socket net.Conn, n int) (space []byte) {
	w.mu.Lock()
	if w.socket != socket {
		w.mu.Unlock()
		return nil
	}
	if n > 0 {
		w.line.Filled(w.peers.config.Now(), n)
	}
	if w.line.Holds() {
		space = w.line.Space()
	} else {
		w.ring() // to hang up
	}
	w.tell()
	return space
}

// ended tells the line that its socket has ended; nil is the attempt to make one. What an older socket has to say is over.
func (w *way) ended(socket net.Conn, err error) {
	if socket != nil {
		defer func() { _ = socket.Close() }() // it has ended, whoever closes it
	}
	w.mu.Lock()
	if w.socket != socket {
		w.mu.Unlock()
		return
	}
	w.socket = nil
	w.line.Ended(w.peers.config.Now(), err.Error())
	w.tell()
}
