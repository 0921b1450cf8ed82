package web

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
	"github.com/highwater-log/highwater/server/systest/torture"
)

// A leader that is cut off does not know that it was replaced. Status 416 for its successor's offsets would make a
// reader discard a valid position, and 409 for a later sequence number would end a producer.
func TestReplacedLeader(t *testing.T) {
	t.Parallel()
	network, port := torture.NewNetwork(t), process.FreeAddress(t)[len("127.0.0.1"):]
	cluster := target.Start(t, highwater, target.Options{
		Data: process.DataDirs(t, 3), Route: network.Route, Properties: []string{"http.listener=127.0.0.{id}" + port},
	})
	at := func(id int) caller {
		return caller{t, fmt.Sprint("http://127.0.0.", id, port), http.Header{}, &http.Client{}}
	}
	at(1).createTopic("t", 1)
	target.Must(t, ledger.AwaitReplicas(t.Context(), "t", cluster.Addresses()...))
	const read = "GET /topics/t/messages?offset=3"
	leader := func(asked int) int {
		return int(target.Value(ledger.Replicas(t.Context(), "t", cluster.Brokers[asked-1].Address))[0].Leader)
	}
	old := leader(1)
	publish := func(id int, producer string) string {
		return token(at(id).want(200, "", "POST /topics/t/messages {"+producer+","+repeated(2, `{"value":""}`)+"}"))
	}
	producer := publish(old, token(at(old).want(200, "", "POST /producers/init {}")))
	at(old).want(416, "ends at 2", read)

	other := old%3 + 1
	network.Cut(old, other)
	network.Cut(old, other%3+1)
	for leader(other) == old {
		time.Sleep(50 * time.Millisecond)
	}
	producer = publish(other, producer)
	time.AfterFunc(time.Second, network.Restore)
	var reading sync.WaitGroup
	reading.Go(func() { at(old).want(200, `"offset":3`, read) })
	publish(old, producer)
	reading.Wait()
}
