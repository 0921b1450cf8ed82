package highwatertest_test

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/sim/highwatertest"
)

// A producer without idempotence stores a record twice if the response is lost. This example runs in real time. A test
// would call New inside synctest.Test.
func Example() {
	cluster, err := highwatertest.Start(highwatertest.Config{Topics: map[string]int{"orders": 1}})
	if err != nil {
		panic(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.Dialer(cluster.Dial),
		kgo.DisableIdempotentWrite(), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		panic(err)
	}

	cluster.Inject(highwatertest.DropResponse(kmsg.Produce))
	record, err := client.ProduceSync(context.Background(), &kgo.Record{Topic: "orders"}).First()
	fmt.Println("copies:", record.Offset+1, err)

	client.Close()
	fmt.Println("checks:", cluster.Close())
	// Output:
	// copies: 2 <nil>
	// checks: <nil>
}

func ExampleCluster_Close() {
	cluster, err := highwatertest.Start(highwatertest.Config{Topics: map[string]int{"orders": 1}})
	if err != nil {
		panic(err)
	}
	cluster.Inject(highwatertest.Kill(highwatertest.Leader("odrers", 0)))
	fmt.Println(cluster.Close())
	// Output: fault "kill leader:odrers:0" never fired: topic "odrers" does not exist
}

func ExampleParseFault() {
	fault, err := highwatertest.ParseFault("pause group-coordinator:billing for=1m", 3)
	fmt.Println(fault == highwatertest.Pause(highwatertest.GroupCoordinator("billing")).For(time.Minute), err)
	// Output: true <nil>
}
