package crash

import (
	"context"
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) { os.Exit(process.Main(m, &highwater)) }

var rounds = flag.Int("rounds", testsize.Pick(3, 3, 20), "number of kills for each configuration")

func TestKillNine(t *testing.T) {
	for _, x := range []struct{ loop, shards string }{{"auto", "1"}, {"auto", "4"}, {"posix", "2"}} {
		t.Run("disk loop "+x.loop+" and "+x.shards+" shards", func(t *testing.T) {
			if x.shards == "1" {
				testsize.Require(t, testsize.CI, "repeats the test in another configuration")
			}
			killNine(t, x.loop, x.shards)
		})
	}
}

func killNine(t *testing.T, loop, shards string) {
	n := *rounds
	b := process.New(t, highwater, filepath.Join(t.TempDir(), "data"), "--disk-loop", loop, "--shards", shards)
	b.Start(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Duration(n)*20*time.Second)
	defer cancel()
	p, err := ledger.New(ledger.Config{Address: b.Address, Topic: "crash", Partitions: 3, Clients: 1, Window: 2000})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	target.Must(t, p.CreateTopic(ctx))

	producing, stop := context.WithCancel(ctx)
	var group sync.WaitGroup
	group.Go(func() { p.Run(producing) })
	for round := range n {
		// Every third kill comes right after the restart. The others come once writes have resumed.
		before := p.Acked()
		pause := rand.N(60 * time.Millisecond)
		if round%3 != 2 {
			target.Must(t, p.AwaitAck(ctx, 1))
			pause = 200*time.Millisecond + rand.N(600*time.Millisecond)
		}
		time.Sleep(pause)
		b.Kill(t)
		verify(t, b)
		took := b.Start(t)
		t.Logf("round %d: killed after %s with %d acknowledged (%d of them this round), up again in %s",
			round, pause.Round(time.Millisecond), p.Acked(), p.Acked()-before, took.Round(time.Millisecond))
	}
	target.Must(t, p.AwaitAck(ctx, 1))
	stop()
	group.Wait()
	target.Must(t, p.Flush(ctx))
	v, err := p.Check(ctx)
	target.Must(t, err)
	t.Log(v)
	if !v.OK() || v.Read != v.Acked {
		t.Error("want every record exactly once, in order, at its acknowledged offset")
	}
	b.Stop(t)
	verify(t, b)
}

// verify runs the offline verifier over the directory of a stopped broker.
func verify(t *testing.T, b *process.Broker) {
	t.Helper()
	if r := process.Run(t, time.Minute, highwater, "log", "verify", b.Data); r.Code != 0 {
		t.Errorf("log verify: exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
}
