package process

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// Way says where broker from finds broker to, which listens for brokers at address. Brokers count from 1.
type Way func(from, to int, address string) string

// Straight is a Way with nothing in between.
func Straight(_, _ int, address string) string { return address }

// Folders are new data directories for n brokers.
func Folders(t testing.TB, n int) (data []string) {
	t.Helper()
	for range n {
		data = append(data, filepath.Join(t.TempDir(), "data"))
	}
	return data
}

// Cluster starts brokers that are one cluster, one on each data directory and with one shard, and waits until all of them answer. args go to each, with
// its number in place of {id}.
func Cluster(t testing.TB, binary string, data []string, way Way, args ...string) []*Broker {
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
				at = way(from, to, at)
			}
			quorum = append(quorum, fmt.Sprintf("%d@%s", to, at))
		}
		own := []string{"--node-id", strconv.Itoa(from), "--quorum", strings.Join(quorum, ","), "--shards", "1"}
		for _, arg := range args {
			own = append(own, strings.ReplaceAll(arg, "{id}", strconv.Itoa(from)))
		}
		b := New(t, binary, data[i], own...)
		b.Launch(t) // it answers when most of them are there
		brokers = append(brokers, b)
	}
	for _, b := range brokers {
		if err := b.Await(); err != nil {
			t.Fatal(err)
		}
	}
	return brokers
}

// Freeze stops the process where it is: its connections stay, its kernel acknowledges what comes, and it says nothing. Thaw lets it go on.
func (b *Broker) Freeze(t testing.TB) {
	t.Helper()
	b.signal(t, syscall.SIGSTOP)
}

// Thaw ends a Freeze.
func (b *Broker) Thaw(t testing.TB) {
	t.Helper()
	b.signal(t, syscall.SIGCONT)
}

func (b *Broker) signal(t testing.TB, s syscall.Signal) {
	t.Helper()
	if err := b.cmd.Process.Signal(s); err != nil {
		t.Fatalf("%s: %v", s, err)
	}
}
