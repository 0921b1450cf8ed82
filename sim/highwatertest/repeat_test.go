package highwatertest_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// Clients that act at the same instants get the same responses at the same times, whichever goroutine runs first.
func TestSeed_RepeatsRunOfRacingClients(t *testing.T) {
	run := func() (logs [4]string) {
		synctest.Test(t, func(t *testing.T) {
			c := ht.New(t, orders)
			c.Inject(ht.Isolate(ht.Client("1")).On(ht.Request(kmsg.InitProducerID)).Nth(2).For(time.Second),
				ht.DropResponse(kmsg.InitProducerID).Nth(7))
			var clients sync.WaitGroup
			for _, id := range rand.Perm(len(logs)) {
				clients.Go(func() {
					for range 5 {
						time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
						for range rand.IntN(4) {
							runtime.Gosched()
						}
						logs[id] += fmt.Sprintln(requestProducerID(t, c, id), time.Now())
					}
				})
			}
			clients.Wait()
		})
		return logs
	}
	first := run()
	for range 5 {
		if again := run(); again != first {
			t.Fatalf("got\n%v\nand then\n%v", first, again)
		}
	}
}

// requestProducerID returns the response, which depends on the order of all such requests.
func requestProducerID(t *testing.T, c *ht.Cluster, client int) (response [24]byte) {
	conn := must(c.Dial(t.Context(), "tcp", c.Addrs()[0]))
	defer conn.Close()
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(fmt.Sprint(client)))
	conn.Write(formatter.AppendRequest(nil, &kmsg.InitProducerIDRequest{}, 1))
	io.ReadFull(conn, response[:])
	return response
}
