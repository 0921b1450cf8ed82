package compare

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const (
	mirrorRoundTrip  = 80 * time.Millisecond
	mirrorPartitions = 12
	mirrorMemory     = "memory.max.bytes=20%" // four brokers share the machine
	mirrorRecord     = 1024                   // bytes
)

// TestMirror mirrors from one broker to three, through a proxy that adds a round trip. Both results are relative to the
// rate at which the target takes records from its own producers. All processes share the machine.
func TestMirror(t *testing.T) {
	near, far := process.FreeAddress(t), process.FreeAddress(t)
	delayTraffic(t, far, near, mirrorRoundTrip/2)
	const noTrash = "topic.trash.retention.ms=0"
	source := target.Highwater(t, highwater, 1, mirrorMemory, noTrash,
		"listeners=PLAINTEXT://{address},FAR://"+near,
		"advertised.listeners=FAR://"+far, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT")
	copied := target.Highwater(t, highwater, 3, mirrorMemory, noTrash)
	from, to := kadm.NewClient(source.Client(t)), kadm.NewClient(copied.Client(t))
	mirror := func(topic string) {
		if r := process.Run(t, time.Minute, highwater, "mirror", "create", topic, "--source", far, "--topics", topic,
			"--refresh", "1s", "-b", copied.Bootstrap()); r.Code != 0 {
			t.Fatal(r.Stdout, r.Stderr)
		}
	}
	own := produceFor(t, copied, "own", 8*time.Second, 0)

	produceFor(t, source, "backlog", 8*time.Second, own)
	total := sum(endOffsets(t, from, "backlog"))
	mirror("backlog")
	var begun time.Time
	var before int64
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		done := sum(endOffsets(t, to, "backlog"))
		if before == 0 {
			begun, before = time.Now(), done
		}
		if done >= total || time.Now().After(deadline) {
			total = done
			break
		}
	}
	catchUp := float64(total-before) * mirrorRecord / time.Since(begun).Seconds()
	fmt.Printf("compare: mirror catch-up over an %s round trip, MB/s: %.0f, the target's own produce rate %.0f, "+
		"ratio %.2f\n", mirrorRoundTrip, catchUp/1e6, own/1e6, catchUp/own)

	// Free the disk space.
	_, fromErr := from.DeleteTopic(t.Context(), "backlog") // first, or it would be copied again
	if _, err := to.DeleteTopic(t.Context(), "backlog"); err != nil || fromErr != nil {
		t.Fatal(err, fromErr)
	}
	mirror("live")
	var rate float64
	var load sync.WaitGroup
	load.Go(func() { rate = produceFor(t, source, "live", 20*time.Second, own/2) })
	time.Sleep(6 * time.Second) // for the mirror to find the topic and catch up
	lags := measureLag(t, from, to, "live", 15*time.Second)
	load.Wait()
	_, peak := process.Memory(t, copied.Nodes[0].PID())
	fmt.Printf("compare: mirror lag at %.0f MB/s (%.2f of that rate), ms: p50 %d, p99 %d, max %d of %d samples; "+
		"a target broker's peak memory %d MiB\n", rate/1e6, rate/own, lags[len(lags)/2].Milliseconds(),
		lags[len(lags)*99/100].Milliseconds(), lags[len(lags)-1].Milliseconds(), len(lags), peak>>20)
}

// produceFor fills a new topic at a rate in bytes per second, or 0 for the maximum, and returns the rate reached.
func produceFor(t *testing.T, c *target.Cluster, topic string, d time.Duration, rate float64) float64 {
	args := []string{
		"bench", "produce", "-b", c.Bootstrap(), "--topic", topic, "--partitions", strconv.Itoa(mirrorPartitions),
		"--replication-factor", strconv.Itoa(len(c.Nodes)), "--record-size", strconv.Itoa(mirrorRecord),
		"--batch-size", "128KiB", "--duration", d.String(), "--limits-for", "0", "--output", "json",
	}
	if rate > 0 {
		args = append(args, "--keep", "--rate", strconv.Itoa(int(rate)))
	}
	var report struct {
		Records float64 `json:"records_per_s"`
	}
	r := process.Run(t, 2*time.Minute, highwater, args...)
	if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil || r.Code != 0 {
		t.Errorf("bench produce: exit code %d, %v\n%s", r.Code, err, r.Stderr)
	}
	if report.Records*mirrorRecord < rate/2 {
		t.Errorf("bench produce reached %.0f of %.0f bytes per second", report.Records*mirrorRecord, rate)
	}
	return report.Records * mirrorRecord
}

// endOffsets returns a topic's high watermarks. Those that are unavailable are 0.
func endOffsets(t *testing.T, adm *kadm.Client, topic string) (ends [mirrorPartitions]int64) {
	listed, _ := adm.ListEndOffsets(t.Context(), topic)
	for p := range ends {
		ends[p] = max(listed[topic][int32(p)].Offset, 0)
	}
	return ends
}

func sum(offsets [mirrorPartitions]int64) (total int64) {
	for _, offset := range offsets {
		total += offset
	}
	return total
}

// measureLag samples the source's high watermarks for d, and returns in order how long the target took to reach each.
// The polling interval counts as lag.
func measureLag(t *testing.T, from, to *kadm.Client, topic string, d time.Duration) (lags []time.Duration) {
	type sample struct {
		at        time.Time
		partition int
		end       int64
	}
	var pending []sample
	for begun := time.Now(); time.Since(begun) < d || len(pending) > 0; time.Sleep(25 * time.Millisecond) {
		if at := time.Now(); at.Sub(begun) < d {
			for p, end := range endOffsets(t, from, topic) {
				pending = append(pending, sample{at, p, end})
			}
		} else if at.Sub(begun) > d+time.Minute {
			t.Fatal("the mirror is more than a minute behind")
		}
		ends := endOffsets(t, to, topic)
		pending = slices.DeleteFunc(pending, func(s sample) bool {
			if s.end <= ends[s.partition] {
				lags = append(lags, time.Since(s.at))
			}
			return s.end <= ends[s.partition]
		})
	}
	slices.Sort(lags)
	return lags
}

// delayTraffic forwards connections from listen to address, and delays the bytes in each direction. Unlike a long
// network path, it does not limit them by a TCP window.
func delayTraffic(t *testing.T, listen, address string, delay time.Duration) {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() }) // the connections end with the brokers
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			if server, err := net.Dial("tcp", address); err != nil {
				_ = client.Close() // the client retries
			} else {
				go forwardLate(client, server, delay)
				go forwardLate(server, client, delay)
			}
		}
	}()
}

var proxyBuffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

func forwardLate(from, to net.Conn, delay time.Duration) {
	type chunk struct {
		due    time.Time
		buffer *[256 << 10]byte
		n      int
	}
	chunks := make(chan chunk, 4096)
	go func() {
		for c := range chunks {
			time.Sleep(time.Until(c.due))
			_, _ = to.Write(c.buffer[:c.n]) // the other direction notices a closed connection
			proxyBuffers.Put(c.buffer)
		}
		_ = to.Close() // as above
	}()
	defer close(chunks)
	for {
		buffer := proxyBuffers.Get().(*[256 << 10]byte)
		n, err := from.Read(buffer[:])
		if err != nil {
			return
		}
		chunks <- chunk{time.Now().Add(delay), buffer, n}
	}
}
