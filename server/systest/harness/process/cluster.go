package process

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// Route returns the address that broker from dials to reach broker to, whose inter-broker listener is at address.
// Brokers are numbered from 1.
type Route func(from, to int, address string) string

// Direct is a Route without a proxy.
func Direct(_, _ int, address string) string { return address }

// DataDirs returns paths for n temporary data directories.
func DataDirs(t testing.TB, n int) (data []string) {
	t.Helper()
	for range n {
		data = append(data, filepath.Join(t.TempDir(), "data"))
	}
	return data
}

// Cluster starts one single-shard broker per data directory and waits until all are ready. Each gets args, with {id}
// replaced by its node ID.
func Cluster(t testing.TB, binary string, data []string, route Route, args ...string) []*Broker {
	t.Helper()
	var listen []string
	for range data {
		listen = append(listen, FreeAddress(t))
	}
	var brokers []*Broker
	for i := range data {
		from := i + 1
		var quorum []string
		for to := 1; to <= len(data); to++ {
			at := listen[to-1]
			if to != from {
				at = route(from, to, at)
			}
			quorum = append(quorum, fmt.Sprintf("%d@%s", to, at))
		}
		own := []string{"--node-id", strconv.Itoa(from), "--quorum", strings.Join(quorum, ","), "--shards", "1"}
		for _, arg := range args {
			own = append(own, strings.ReplaceAll(arg, "{id}", strconv.Itoa(from)))
		}
		b := New(t, binary, data[i], own...)
		b.Launch(t) // not ready until a majority is running
		brokers = append(brokers, b)
	}
	for _, b := range brokers {
		Must(t, b.AwaitReady())
	}
	return brokers
}

// Freeze pauses the process with SIGSTOP. Its connections stay open and the kernel still acknowledges packets.
func (b *Broker) Freeze(t testing.TB) {
	t.Helper()
	Must(t, b.cmd.Process.Signal(syscall.SIGSTOP))
}

// Thaw resumes the process after Freeze.
func (b *Broker) Thaw(t testing.TB) {
	t.Helper()
	Must(t, b.cmd.Process.Signal(syscall.SIGCONT))
}
