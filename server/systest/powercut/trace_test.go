package powercut

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// This test uses strace to check that the broker writes a produce response only after a durable write of the record
// has returned. It needs no test device, but does not show that the kernel and the device honour the flush.
func TestAcksFollowDurableWrites(t *testing.T) {
	early, acked := runTraced(t, highwater, 16, 25)
	t.Logf("%d acknowledgements, each after its durable write", acked)
	for _, e := range early {
		t.Error(e)
	}
}

// The trace check must detect a broker that acknowledges before the flush.
func TestNightly_TraceDetectsAckBeforeFlush(t *testing.T) {
	early, acked := runTraced(t, process.BuildMutants(t), 16, 25, "--mutant", "ack-before-flush")
	t.Logf("%d of %d acknowledgements came early", len(early), acked)
	if len(early) == 0 {
		t.Error("no early acknowledgement detected")
	}
}

// runTraced runs a broker under strace, sends each requests per connection, and returns the responses that were sent
// too early.
func runTraced(t *testing.T, binary string, connections, each int, args ...string) (early []string, acked int) {
	t.Helper()
	tracer, err := exec.LookPath("strace")
	if err != nil {
		t.Skipf("strace unavailable: %v", err)
	}
	dir := t.TempDir()
	log, wrapper := filepath.Join(dir, "trace"), filepath.Join(dir, "traced")
	if out, err := exec.Command(tracer, "-o", log, "true").CombinedOutput(); err != nil {
		t.Skipf("strace cannot trace: %v: %s", err, out)
	}
	// With -D, the broker stays our direct child and strace exits with it.
	script := fmt.Sprintf("#!/bin/sh\nexec %s -D -f -q -xx -s 65536 -e signal=none -e "+
		"trace=pwritev2,fdatasync,fsync,write,writev,sendto,sendmsg -o %s %s \"$@\"\n", tracer, log, binary)
	if err := os.WriteFile(wrapper, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "server.properties")
	// strace cannot see io_uring operations, so use the POSIX disk loop.
	if err := os.WriteFile(file, []byte(settings+"disk.loop=posix\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	b := process.New(t, wrapper, filepath.Join(dir, "data"), append([]string{"--config", file}, args...)...)
	b.Start(t)
	led, err := ledger.New(ledger.Config{Address: b.Address, Topic: "traced", Partitions: 1, Clients: 1, Window: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer led.Close()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if err := led.CreateTopic(ctx); err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	for c := range connections {
		group.Go(func() {
			if err := send(b.Address, c*each, each); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	pid := b.PID()
	b.Stop(t)
	return checkTrace(t, awaitTrace(t, log, pid), connections*each)
}

// firstCorrelationID is chosen so that no other write in the trace looks like one of our responses.
const firstCorrelationID = 0x51ac_0000

func payload(n int) []byte { return fmt.Appendf(nil, "traced-record-%06d", n) }

// send sends n sequential single-record produce requests, numbered starting at from.
func send(address string, from, n int) error {
	c, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // does not affect the result
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	for i := from; i < from+n; i++ {
		b := record.NewBuilder()
		b.Add(1000, nil, payload(i))
		p := kmsg.NewProduceRequestTopicPartition()
		p.Records = b.Build()
		topic := kmsg.NewProduceRequestTopic()
		topic.Topic, topic.Partitions = "traced", []kmsg.ProduceRequestTopicPartition{p}
		req := kmsg.NewPtrProduceRequest()
		req.Version, req.Acks, req.TimeoutMillis, req.Topics = 8, -1, 5000, []kmsg.ProduceRequestTopic{topic}
		frame := kmsg.NewRequestFormatter().AppendRequest(nil, req, int32(firstCorrelationID+i))
		if _, err := c.Write(frame); err != nil {
			return err
		}
		var head [8]byte
		if _, err := io.ReadFull(c, head[:]); err != nil {
			return err
		}
		rest := make([]byte, binary.BigEndian.Uint32(head[:])-4)
		if _, err := io.ReadFull(c, rest); err != nil {
			return err
		}
		resp := req.ResponseKind().(*kmsg.ProduceResponse)
		if err := resp.ReadFrom(rest); err != nil {
			return err
		}
		if code := resp.Topics[0].Partitions[0].ErrorCode; code != 0 {
			return fmt.Errorf("record %d was rejected with code %d", i, code)
		}
	}
	return nil
}

// awaitTrace returns the trace once it records the exit of pid.
func awaitTrace(t *testing.T, log string, pid int) string {
	t.Helper()
	last := regexp.MustCompile(fmt.Sprintf(`(?m)^%d +\+\+\+ exited`, pid))
	var text []byte
	target.Eventually(t, timeout, func() (err error) {
		text, err = os.ReadFile(log)
		if err != nil {
			return err
		}
		return target.Expect(last.Match(text[max(0, len(text)-4096):]), "the trace does not record the exit of %d", pid)
	})
	return string(text)
}

var (
	callLine   = regexp.MustCompile(`^(\d+) +(\w+)\((\d+)(.*)$`)
	resumeLine = regexp.MustCompile(`^(\d+) +<\.\.\. (\w+) resumed>.*= (-?\d+)`)
	result     = regexp.MustCompile(`\) += (-?\d+)[^)]*$`)
	quoted     = regexp.MustCompile(`"((?:\\x[0-9a-f]{2})*)"`)
)

// syscall is one call of the trace.
type syscall struct {
	name  string
	fd    int
	bytes []byte
	dsync bool
	holds [][]byte // for a sync: the data written before it began
}

// checkTrace finds responses that precede their record's durable write. It relies on strace's ordering: a call that
// returned before another began is listed first.
func checkTrace(t *testing.T, trace string, requests int) (early []string, acked int) {
	t.Helper()
	durable := map[int]bool{}
	markDurable := func(p []byte) {
		for n := range requests {
			if !durable[n] && bytes.Contains(p, payload(n)) {
				durable[n] = true
			}
		}
	}
	volatile := map[int][][]byte{} // unsynced writes, by descriptor
	open := map[string]*syscall{}  // unfinished calls, by thread
	begin := func(c *syscall) {
		switch c.name {
		case "fdatasync", "fsync":
			c.holds = volatile[c.fd]
		case "write", "writev", "sendto", "sendmsg":
			if len(c.bytes) < 8 {
				return
			}
			if n := int64(binary.BigEndian.Uint32(c.bytes[4:])) - firstCorrelationID; n >= 0 && n < int64(requests) {
				acked++
				if !durable[int(n)] {
					early = append(early,
						fmt.Sprintf("request %d was acknowledged before a durable write of its record returned", n))
				}
			}
		}
	}
	end := func(c *syscall, value int) {
		switch {
		case c.name == "pwritev2" && value <= 0:
		case c.name == "pwritev2" && c.dsync:
			markDurable(c.bytes[:min(value, len(c.bytes))])
		case c.name == "pwritev2":
			volatile[c.fd] = append(volatile[c.fd], c.bytes[:min(value, len(c.bytes))])
		case value == 0:
			for _, p := range c.holds {
				markDurable(p)
			}
		}
	}
	for line := range strings.SplitSeq(trace, "\n") {
		if m := resumeLine.FindStringSubmatch(line); m != nil {
			if c := open[m[1]]; c != nil && c.name == m[2] {
				end(c, mustAtoi(t, m[3]))
			}
			delete(open, m[1])
			continue
		}
		m := callLine.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		c := &syscall{name: m[2], fd: mustAtoi(t, m[3]), dsync: strings.Contains(m[4], "RWF_DSYNC")}
		for _, q := range quoted.FindAllStringSubmatch(m[4], -1) {
			p, err := hex.DecodeString(strings.ReplaceAll(q[1], `\x`, ""))
			if err != nil {
				t.Fatal(err)
			}
			c.bytes = append(c.bytes, p...)
		}
		begin(c)
		if r := result.FindStringSubmatch(line); r != nil {
			end(c, mustAtoi(t, r[1]))
		} else {
			open[m[1]] = c
		}
	}
	if acked != requests {
		t.Errorf("the trace has %d responses, want %d", acked, requests)
	}
	return early, acked
}

func mustAtoi(t *testing.T, s string) int {
	t.Helper()
	n, err := strconv.Atoi(s)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
