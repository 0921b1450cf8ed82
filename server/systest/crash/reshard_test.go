package crash

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// TestKillNine_DuringReshard kills the broker several times during each change of the shard count, and produces in
// between. No acknowledged record may be lost or duplicated. The producer is idle during a change, because it treats
// repeated disconnects as a fatal error. One round has five changes, so it counts as five rounds.
func TestKillNine_DuringReshard(t *testing.T) {
	testsize.Require(t, testsize.CI, "restarts a broker many times")
	for _, loop := range []string{"auto", "posix"} {
		t.Run("disk loop "+loop, func(t *testing.T) {
			if loop == "posix" {
				testsize.Require(t, testsize.CI, "repeats the test in another configuration")
			}
			killDuringReshard(t, loop)
		})
	}
}

// reshardMessage is logged when resharding starts.
const reshardMessage = "resharding in progress"

func killDuringReshard(t *testing.T, loop string) {
	b := process.New(t, highwater, filepath.Join(t.TempDir(), "data"), "--disk-loop", loop, "--shards", "1")
	b.Start(t)
	shards, n := []string{"4", "2", "1", "3", "1"}, (*rounds+4)/5
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Duration(n*len(shards))*time.Minute/2)
	defer cancel()
	p, err := ledger.New(ledger.Config{
		Address: b.Address, Topic: "moved", Partitions: 64, Clients: 1, Window: 2000, Burst: 64,
		Pause: 2 * time.Millisecond,
	})
	target.Must(t, err)
	defer p.Close()
	target.Must(t, p.CreateTopic(ctx))
	changes, interrupted := 0, 0
	// A fast disk can finish every change of a round before its kills, so the test adds rounds until one is in time.
	const extraRounds = 5
	for round := 0; round < n || interrupted == 0 && round < n+extraRounds; round++ {
		for _, want := range shards {
			produceAcrossKill(ctx, t, p, b)
			if rand.N(2) == 0 {
				b.Kill(t) // leaves acknowledged records in the journals
			} else {
				b.Stop(t)
			}
			verify(t, b)
			b.SetArgs("--disk-loop", loop, "--shards", want)
			for kill := range 6 {
				b.Launch(t)
				if kill%2 == 0 && b.AwaitOutput(2*time.Second, reshardMessage, "listening on") == reshardMessage {
					if interrupted > 0 {
						time.Sleep(rand.N(20 * time.Millisecond))
					}
				} else {
					time.Sleep(rand.N(160 * time.Millisecond))
				}
				b.Kill(t)
				if r := process.Run(t, time.Minute, highwater, "log", "verify", b.Data); r.Code != 0 {
					if !strings.Contains(r.Stderr, "is being resharded from") {
						t.Errorf("log verify between two kills: exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
					}
					interrupted++
				}
			}
			b.Start(t)
			changes++
		}
	}
	produceAcrossKill(ctx, t, p, b)
	v, err := p.Check(ctx)
	target.Must(t, err)
	t.Logf("%d reshards, interrupted by %d kills; %s", changes, interrupted, v)
	if !v.OK() || v.Read != v.Acked {
		t.Error("want every record exactly once, in order, at its acknowledged offset")
	}
	if interrupted == 0 {
		t.Error("no kill interrupted a reshard")
	}
	b.Stop(t)
	verify(t, b)
}

// produceAcrossKill kills and restarts the broker under load, then waits until all records are acknowledged.
func produceAcrossKill(ctx context.Context, t *testing.T, p *ledger.Ledger, b *process.Broker) {
	t.Helper()
	producing, stop := context.WithCancel(ctx)
	defer stop()
	var group sync.WaitGroup
	group.Go(func() { p.Run(producing) })
	target.Must(t, p.AwaitAck(ctx, 1+rand.N(2000)))
	b.Kill(t)
	b.Start(t)
	target.Must(t, p.AwaitAck(ctx, 1))
	stop()
	group.Wait()
	target.Must(t, p.Flush(ctx))
}
