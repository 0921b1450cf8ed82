package badinput

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// newHarnessWithConfig starts a broker with the given configuration file lines.
func newHarnessWithConfig(t *testing.T, settings ...string) *harness {
	t.Helper()
	return newHarnessWithArgs(t, "--config", process.ConfigFile(t, settings...))
}

// waitClosed waits for the broker to close the connection, and returns how long that took.
func (w *rawConn) waitClosed(within time.Duration) time.Duration {
	w.t.Helper()
	begun := time.Now()
	if err := w.conn.SetReadDeadline(begun.Add(within)); err != nil {
		w.t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, w.conn); err != nil && !isDisconnect(err) {
		w.t.Errorf("after %s: %v", time.Since(begun), err)
	}
	return time.Since(begun)
}

// A connection is closed if it does not complete its first request in time, even if it trickles bytes. Before its
// first byte and after the first request it may idle.
func TestFirstRequest_Timeout(t *testing.T) {
	const limit = 700 * time.Millisecond
	r := newHarnessWithConfig(t, "connections.first.request.ms=700")
	silent, slow, good := dial(t, r.Address), dial(t, r.Address), dial(t, r.Address)
	roundTrip[*kmsg.MetadataResponse](good, metadataRequest(target))
	stop := make(chan struct{})
	defer close(stop)
	go func() { // fast enough to defeat an idle timeout
		for _, b := range frame(metadataRequest(target, strings.Repeat("a", 200)), 1) {
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
				_, _ = slow.conn.Write([]byte{b}) // fails once the broker closes the connection
			}
		}
	}()
	if took := slow.waitClosed(timeout); took > limit+timeout/2 {
		t.Errorf("slow connection stayed open for %s", took)
	}
	time.Sleep(limit)
	roundTrip[*kmsg.MetadataResponse](silent, metadataRequest(target))
	roundTrip[*kmsg.MetadataResponse](good, metadataRequest(target))
	r.checkHealthy(t)
}

func TestConnections_IdleTimeout(t *testing.T) {
	t.Parallel()
	r := newHarnessWithConfig(t, "connections.max.idle.ms=3000")
	w := dial(t, r.Address)
	roundTrip[*kmsg.MetadataResponse](w, metadataRequest(target))
	done := make(chan struct{})
	go func() {
		defer close(done)
		if took := w.waitClosed(3 * timeout); took < 2*time.Second {
			t.Errorf("idle connection closed after %s, want at least 2s", took)
		}
	}()
	for { // keep the control connection active
		select {
		case <-done:
			r.checkHealthy(t)
			return
		case <-time.After(100 * time.Millisecond):
			r.control.t = t
			roundTrip[*kmsg.MetadataResponse](r.control, metadataRequest(target))
		}
	}
}

// Connections over the limit are closed immediately. Closing a connection frees its slot.
func TestConnections_Limit(t *testing.T) {
	for _, key := range []string{"max.connections", "max.connections.per.ip"} {
		t.Run(key, func(t *testing.T) {
			r := newHarnessWithConfig(t, key+"=3") // includes the control connection
			var open []*rawConn
			for range 2 {
				w := dial(t, r.Address)
				roundTrip[*kmsg.MetadataResponse](w, metadataRequest(target))
				open = append(open, w)
			}
			for range 20 {
				dial(t, r.Address).expectClosed()
			}
			open[0].close()
			for begun := time.Now(); ; time.Sleep(10 * time.Millisecond) {
				w := dial(t, r.Address)
				w.send(frame(metadataRequest(target), 1))
				if _, err := io.ReadFull(w.conn, make([]byte, 8)); err == nil {
					break
				} else if time.Since(begun) > timeout {
					t.Fatalf("cannot connect after a slot was freed: %v", err)
				}
				w.close()
			}
			r.checkHealthy(t)
			if output := string(r.OutputTail()); !strings.Contains(output, key) ||
				strings.Count(output, "connection rejected") > 10 {
				t.Errorf("want a rate-limited log message that names the limit, got %s", output)
			}
		})
	}
}

// The connection rate is limited per IP address. Loopback clients are exempt and are still served.
func TestConnections_RateLimitPerIP(t *testing.T) {
	ip := nonLoopbackAddress(t)
	l, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
	if err != nil {
		t.Skipf("cannot listen on %s: %v", ip, err)
	}
	outside := l.Addr().String()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	loopback := process.FreeAddress(t)
	b := process.New(t, highwater, filepath.Join(t.TempDir(), "data"), "--listen", loopback+","+outside, "--config",
		process.ConfigFile(t, "max.connection.rate.per.ip=1"))
	b.Address = loopback
	r := newHarnessFor(t, b)
	accepted := 0
	for range 200 {
		w := dial(t, outside)
		w.send(frame(metadataRequest(target), 1))
		if _, err := io.ReadFull(w.conn, make([]byte, 8)); err == nil {
			accepted++
		}
		w.close()
	}
	if accepted < 60 || accepted > 100 { // a burst of 60 s at 1/s, plus the refill
		t.Errorf("%d of 200 connections accepted, want 60 to 100", accepted)
	}
	for range 200 {
		w := dial(t, loopback)
		roundTrip[*kmsg.MetadataResponse](w, metadataRequest(target))
		w.close()
	}
	r.checkHealthy(t)
}

// nonLoopbackAddress returns a local IPv4 address, or skips the test.
func nonLoopbackAddress(t *testing.T) string {
	t.Helper()
	all, err := net.InterfaceAddrs()
	if err != nil {
		t.Skip(err)
	}
	for _, a := range all {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() && n.IP.To4() != nil {
			return n.IP.String()
		}
	}
	t.Skip("this machine has only loopback addresses")
	return ""
}

// If a client pipelines requests without reading responses, the broker stops reading and its memory stays bounded.
func TestPipelining_BackPressure(t *testing.T) {
	r := newHarness(t)
	request := bytes.Repeat(frame(metadataRequest(target, controlTopic), 1), 100)
	for range 8 {
		w := dial(t, r.Address)
		sent := flood(t, w, request, 64<<20)
		if sent >= 64<<20 {
			t.Errorf("broker accepted %d bytes of requests although no response was read", sent)
		}
	}
	r.checkHealthy(t)
}

// Back-pressure also bounds memory when the unread responses are large fetches.
func TestSlowReaders_BoundedMemory(t *testing.T) {
	r := newHarness(t)
	r.control.t = t
	large := goodBatch(20_000)
	if p := produce(r.control, controlTopic, large); p.ErrorCode != 0 {
		t.Fatalf("produce: %d", p.ErrorCode)
	}
	r.controlEnd += 20_000
	r.baseMemory = r.peakMemory(t)
	request := bytes.Repeat(frame(fetchRequest(controlTopic, 0), 1), 100)
	for range 8 {
		w := dial(t, r.Address)
		if sent := flood(t, w, request, 64<<20); sent >= 64<<20 {
			t.Errorf("broker accepted %d bytes of requests although no response was read", sent)
		}
	}
	r.checkHealthy(t)
}

// Clients that request huge fetches and never read share a bounded amount of memory and are eventually disconnected.
// Other clients are served meanwhile.
func TestSlowReaders_AreDisconnected(t *testing.T) {
	t.Parallel()
	r := newHarnessWithConfig(t, "queued.max.response.bytes=8MiB")
	r.control.t = t
	const batches, records = 30, 40_000
	batch := goodBatch(records)
	for range batches {
		if p := produce(r.control, controlTopic, batch); p.ErrorCode != 0 {
			t.Fatalf("produce: %d", p.ErrorCode)
		}
		r.controlEnd += records
	}
	r.Stop(t)
	r.Start(t) // empties the cache, so that every fetch reads from disk
	r.control = dial(t, r.Address)
	r.baseMemory = r.peakMemory(t)
	all := fetchRequest(controlTopic, 0)
	all.MaxBytes = 50 << 20
	all.Topics[0].Partitions[0].PartitionMaxBytes = 50 << 20
	request := bytes.Repeat(frame(all, 1), 50)
	for range 30 {
		if _, err := dial(t, r.Address).conn.Write(request); err != nil {
			t.Fatal(err)
		}
	}
	const message = "the client is not reading responses"
	for begun := time.Now(); !strings.Contains(string(r.OutputTail()), message); time.Sleep(100 * time.Millisecond) {
		if time.Since(begun) > 20*timeout {
			t.Fatal("no slow reader was disconnected")
		}
		r.checkHealthy(t)
	}
	r.checkHealthy(t)
}

// A client that reads steadily is closed for another that waits for memory, but its next attempt succeeds.
func TestSlowReaders_ThatKeepReadingProgress(t *testing.T) {
	t.Parallel()
	r := newHarnessWithConfig(t, "queued.max.response.bytes=16MiB", "num.shards=1")
	r.control.t = t
	batch := goodBatch(40_000)
	for range 20<<20/len(batch) + 1 {
		if p := produce(r.control, controlTopic, batch); p.ErrorCode != 0 {
			t.Fatalf("produce: %d", p.ErrorCode)
		}
		r.controlEnd += 40_000
	}
	all := fetchRequest(controlTopic, 0)
	all.MaxBytes, all.Topics[0].Partitions[0].PartitionMaxBytes = 50<<20, 50<<20
	attempts := make(chan int, 1)
	go func() {
		for n := 1; t.Context().Err() == nil; n++ {
			if readSteadily(r.Address, frame(all, 1)) >= int64(len(batch)) {
				attempts <- n
				return
			}
		}
	}()
	for begun := time.Now(); time.Since(begun) < 2*time.Minute; {
		select {
		case n := <-attempts:
			if n > 2 {
				t.Errorf("only attempt %d has got records, want at most one close", n)
			}
			return
		case <-time.After(100 * time.Millisecond):
			fetch(r.control, controlTopic, r.controlEnd-1)
		}
	}
	t.Fatal("the steady reader has got no records")
}

// readSteadily reads the response to a request at 400 KB/s, and returns its size, or 0 if it is cut off.
func readSteadily(address string, request []byte) int64 {
	c, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		return 0
	}
	defer c.Close()
	var size int32
	if _, err := c.Write(request); err != nil || binary.Read(c, binary.BigEndian, &size) != nil {
		return 0
	}
	for left := int64(size); left > 0; left -= 20_000 {
		if _, err := io.CopyN(io.Discard, c, min(left, 20_000)); err != nil {
			return 0
		}
		time.Sleep(50 * time.Millisecond)
	}
	return int64(size)
}

// The broker reserves file descriptors for its data files, regardless of max.connections.
func TestDescriptors_ReservedForFiles(t *testing.T) {
	limited := filepath.Join(t.TempDir(), "limited")
	script := "#!/bin/sh\nulimit -n 300\nexec " + highwater + ` "$@"` + "\n"
	if err := os.WriteFile(limited, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	r := newHarnessFor(t, process.New(t, limited, filepath.Join(t.TempDir(), "data")))
	var open []*rawConn
	for range 400 {
		open = append(open, dial(t, r.Address))
	}
	open[len(open)-100].expectClosed() // only the newest silent connections stay open
	r.checkHealthy(t)
	r.control.t = t
	for i := range 20 { // each topic needs new files
		name := fmt.Sprintf("more-%d", i)
		if code, reason := create(r.control, topic(name)); code != 0 {
			t.Fatalf("create %s: %d %s", name, code, reason)
		}
		if p := produce(r.control, name, goodBatch(1)); p.ErrorCode != 0 {
			t.Fatalf("produce to %s: %d", name, p.ErrorCode)
		}
	}
	if output := string(r.OutputTail()); !strings.Contains(output, "ulimit -n") {
		t.Errorf("log does not explain the reduced connection limit: %s", output)
	}
}

// flood sends p repeatedly until a write stalls or limit bytes are sent.
func flood(t *testing.T, w *rawConn, p []byte, limit int) (sent int) {
	t.Helper()
	for sent < limit {
		if err := w.conn.SetWriteDeadline(time.Now().Add(300 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		n, err := w.conn.Write(p)
		sent += n
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return sent
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return sent
}

// Many unfinished large requests share a bounded amount of memory. Slow holders and the backlog are closed, and
// small requests are still served.
func TestPartialRequests_BoundedMemory(t *testing.T) {
	t.Parallel()
	r := newHarnessWithConfig(t, "queued.max.request.bytes=16MiB", "socket.request.max.bytes=8MiB")
	const connections, each = 60, 6 << 20
	var conns []*rawConn
	for range connections {
		w := dial(t, r.Address)
		roundTrip[*kmsg.MetadataResponse](w, metadataRequest(target))
		conns = append(conns, w)
	}
	// After 30 s, the broker closes any partial request, whether or not others need its memory.
	closed, deadline := make(chan bool, connections), time.Now().Add(28*time.Second)
	for _, w := range conns {
		go func() {
			if err := w.conn.SetDeadline(deadline); err != nil {
				closed <- false
				return
			}
			_, err := w.conn.Write(append(length(8<<20), make([]byte, each)...))
			if err == nil {
				_, err = io.Copy(io.Discard, w.conn)
			}
			closed <- err == nil || isDisconnect(err)
		}()
	}
	ended := 0
	for i := 0; i < connections && ended < connections/2; i++ {
		if <-closed {
			ended++
		}
		r.control.t = t
		roundTrip[*kmsg.MetadataResponse](r.control, metadataRequest(target))
	}
	if ended < connections/2 { // the rest got the freed memory and may stay open longer
		t.Errorf("%d of %d connections closed, want at least half", ended, connections)
	}
	r.checkHealthy(t)
}
