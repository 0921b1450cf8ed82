package highwatertest_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// expectInChart checks how often each pattern occurs in the chart of the cluster's page.
func expectInChart(t *testing.T, c *ht.Cluster, counts map[string]int) {
	t.Helper()
	var page strings.Builder
	must(0, c.Timeline().WriteHTML(&page))
	chart, _, _ := strings.Cut(page.String(), "</svg>")
	for pattern, want := range counts {
		if got := len(regexp.MustCompile(pattern).FindAllString(chart, -1)); got != want {
			t.Errorf("the chart has %q %d times, want %d", pattern, got, want)
		}
	}
}

func TestPage_ShowsTrueOffsets(t *testing.T) {
	for _, n := range []int{20, 1500} { // The second has more states than the history and the page keep.
		bubble(t, fmt.Sprint(n), func(t *testing.T) {
			c := ht.New(t, orders)
			client := newClient(t, c, kgo.ProducerLinger(0))
			for range n {
				produce(client, 1)
			}
			expectInChart(t, c, map[string]int{fmt.Sprintf(">end %d<", n): 3})
		})
	}
}

func TestPage_ShowsTheApplicationAndTheFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, orders)
		c.Run("relay", func(ctx context.Context, _ *ht.Process) error {
			<-ctx.Done()
			return ctx.Err()
		})
		produce(newClient(t, c), 1)
		c.Inject(ht.Kill(ht.Client("relay")).For(time.Second), ht.Kill(leader).For(time.Second),
			ht.Restart(leader).After(5*time.Second))
		c.Require(t, time.Minute, ht.FaultsEnded())
		if text := c.Timeline().Text(0); strings.Contains(text, "loses") {
			t.Errorf("got this timeline, want no truncation:\n%s", text)
		}
		expectInChart(t, c, map[string]int{
			"<title>relay<": 1, "<title>process [12]<": 2, "<title>down<": 1, "<title>is down<": 2,
			`<rect class="fault"`: 3, ">kill client:relay for=1s<": 1, "fired .*kill client:relay": 1,
		})
	})
}

func TestPage_ShowsALostWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, orders)
		client := newClient(t, c, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Inject(ht.Partition(leader).For(15 * time.Second))
		produce(client, 1)
		expectInChart(t, c, map[string]int{">end 1<": 1, ">end 0<": 2})
		time.Sleep(30 * time.Second)
		expectInChart(t, c, map[string]int{">end 0<": 3})
		if text := c.Timeline().Text(50); !strings.Contains(text, "loses orders-0 at 0") {
			t.Errorf("got this timeline, want a truncation:\n%s", text)
		}
	})
}
