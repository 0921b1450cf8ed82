package highwatertest_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

func TestTimeline_MarksResponsesThatWereNeverRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, orders)
		writer := newClient(t, c, kgo.ClientID("writer"))
		c.Inject(ht.DropResponse(kmsg.Produce).Nth(2),
			ht.Isolate(ht.Client("impatient")).On(ht.Response(kmsg.Fetch)).For(time.Minute))
		produce(writer, 1)
		produce(writer, 1)
		silent := newClient(t, c, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.NoAck()))
		produce(silent, 1)
		for _, name := range []string{"patient", "impatient"} {
			reader := newClient(t, c, kgo.ClientID(name), kgo.ConsumeTopics("orders"))
			time.Sleep(2 * time.Second)
			reader.Close()
		}
		writer.Close()
		silent.Close()

		timeline := c.Timeline()
		var unread []string
		for _, e := range timeline.Entries {
			if e.Unread {
				unread = append(unread, e.Client+" "+e.Text[strings.LastIndex(e.Text, ",")+1:])
			}
		}
		if !slices.Equal(unread, []string{"writer  sequence 1", "impatient fetches orders-0 at 0 to 2"}) {
			t.Errorf("got the unread entries %q:\n%s", unread, timeline.Text(0))
		}
		var page strings.Builder
		if err := timeline.WriteHTML(&page); err != nil || !strings.Contains(page.String(), "[response never read]") ||
			!strings.Contains(timeline.Text(0), "epoch 0, sequence 1 [response never read]") ||
			!strings.Contains(string(must(json.Marshal(timeline))), `"unread":true`) {
			t.Errorf("a format lacks the mark, or the page failed: %v", err)
		}
	})
}
