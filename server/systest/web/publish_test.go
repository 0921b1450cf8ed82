package web

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Callers never retry, while the leaders of two partitions in three stop and are killed.
func TestPublish_WritesEachMessageOnce(t *testing.T) {
	t.Parallel()
	const clients = 8
	cluster, callers := start(t, 3, "")
	callers[0].createTopic("t", 3)
	var sent atomic.Int64
	var acknowledged sync.Map
	var stop atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer stop.Store(true)
	for client := range clients {
		running.Go(func() {
			for !stop.Load() {
				n := sent.Add(1)
				status, body := callers[0].do(fmt.Sprintf(
					`POST /topics/t/messages {"acks":%q,"messages":[{"partition":%d,"value":%q}]}`,
					[]string{"all", "all", "all", "1"}[client%4], n%3,
					base64.StdEncoding.EncodeToString(fmt.Append(nil, n))))
				switch {
				case status == http.StatusOK && client%4 != 3:
					acknowledged.Store(fmt.Sprint(n), true)
				case status != http.StatusOK && status != http.StatusServiceUnavailable:
					t.Errorf("got %d %s", status, body)
				}
			}
		})
	}
	progress := func() {
		goal := sent.Load() + 200
		target.Until(t, time.Minute, "more requests", func() bool { return sent.Load() > goal })
	}
	for i, b := range cluster.Brokers[1:] {
		progress()
		if i == 0 {
			b.Kill(t)
		} else {
			b.Stop(t)
		}
		progress()
		b.Start(t)
		cluster.Run(t, 0, "cluster status --wait 50s")
	}
	stop.Store(true)
	running.Wait()

	stored := map[string]int{}
	for value := range strings.FieldsSeq(process.Run(t, time.Minute, highwater, "consume", "t", "-b",
		cluster.Bootstrap()).Stdout) {
		stored[value]++
		if stored[value] > 1 {
			t.Errorf("message %s is stored twice", value)
		}
	}
	for value := range acknowledged.Range {
		if stored[value.(string)] == 0 {
			t.Errorf("message %s is lost", value)
		}
	}
	described := target.Value(cluster.Admin(t).DescribeProducers(t.Context(), kadm.TopicsSet{"t": {0: {}}}))
	if n := len(described.SortedProducers()); n < 1 || n > clients {
		t.Errorf("the partition has %d producers, want 1 to %d", n, clients)
	}
}

// The broker uses no producer ID if the partition has no room for one.
func TestPublish_SaysIfTheOutcomeIsUnknown(t *testing.T) {
	t.Parallel()
	cluster, callers := start(t, 3, "max.producer.ids.per.partition=1")
	c := callers[0]
	c.createTopic("t", 3)
	const messages = `"messages":[{"partition":0,"value":""},{"partition":1,"value":""},{"partition":2,"value":""}]}`
	c.want(200, "", "POST /topics/t/messages {"+token(c.await(200, "", "POST /producers/init {}"))+","+messages)
	c.want(200, `"offset":1`, "POST /topics/t/messages {"+messages)
	cluster.Brokers[2].Freeze(t)
	c.want(503, `"outcome_unknown":true`, "POST /topics/t/messages {"+messages)
}

// The leader remembers the broker's producers, and must not take new messages for repetitions.
func TestPublish_ContinuesInATopicThatReturnsUnderAnotherName(t *testing.T) {
	t.Parallel()
	cluster, callers := start(t, 3, "")
	c := callers[0]
	c.createTopic("t", 1)
	const message = `/messages {"messages":[{"value":""}]}`
	c.want(200, `"offset":0`, "POST /topics/t"+message)
	cluster.Run(t, 0, "topic delete t")
	cluster.Run(t, 0, "topic undelete t --as u")
	if got := c.await(200, "", "POST /topics/u"+message); !strings.Contains(got, `"offset":1`) {
		t.Errorf("got %s, want the offset 1", got)
	}
}
