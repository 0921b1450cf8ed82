package operations

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const (
	bootstrap  = "b1:9092,b2:9092,b3:9092"
	partitions = 30
)

// operator follows the guide while an application writes.
type operator struct {
	*site
	load *ledger.Ledger
}

func TestGuide(t *testing.T) {
	if skipReason != "" {
		t.Skip(skipReason)
	}
	failing := device.New(t, "ext4") // skips the test unless it has its own mount namespace
	o := &operator{site: newSite(t)}
	spare := t.TempDir()
	for n := 1; n <= 3; n++ {
		o.addHost(n, highwater, t.TempDir())
	}
	o.addHost(4, highwater, failing.Dir, t.TempDir())
	o.addHost(5, highwater, t.TempDir(), t.TempDir())

	o.follow("Install three brokers")
	o.follow("Add an application")
	o.startLoad()
	// One binary stands for both releases. The simulator runs brokers of different feature levels together.
	o.sh("cp " + highwater + " highwater-old; cp " + highwater + " highwater-new")
	for _, heading := range []string{"Upgrade", "Roll back", "Finalize the upgrade"} {
		if testsize.AtLeast(testsize.Nightly) {
			o.follow(heading)
		} else {
			delete(o.guide, heading)
		}
	}
	for _, heading := range []string{
		"Reach the metrics and the console", "Add an application", "Check health and logs",
		"Inspect topics and groups", "Inspect topics and groups", "Change a setting", "Restart a broker", "Back up",
	} {
		o.follow(heading)
	}
	o.follow("Add two brokers")
	o.interruptRebalance()
	o.follow("Rebalance")
	o.checkBalance(5)

	failing.LosePower(device.RandomLoss(rand.New(rand.NewPCG(1, 1))))
	failing.Release()
	o.sh(`until (hw cluster log-dirs || true) | grep '^4 .*nvme1.* offline'; do sleep 0.2; done
		(hw cluster status --restart 1 || true) | grep restart-under-min-isr`)
	o.verify("with a failed disk")
	o.follow("Replace a failed disk")
	o.sh("ssh b4 umount /mnt/nvme1")
	o.mount(4, 1, spare)
	o.follow("Replace a failed disk")

	o.follow("Tolerate two failures")
	o.loseTwoBrokers()
	o.follow("Remove a broker")
	o.checkBalance(4)
	if len(o.guide) > 0 {
		t.Errorf("these blocks of the guide did not run: %v", o.guide)
	}
}

// follow runs the next block under a heading of the guide.
func (o *operator) follow(heading string) {
	o.Helper()
	blocks := o.guide[heading]
	if len(blocks) == 0 {
		o.Fatalf("the guide has no further block under %q", heading)
	}
	o.guide[heading] = blocks[1:]
	if len(blocks) == 1 {
		delete(o.guide, heading)
	}
	o.Log(o.sh(blocks[0]))
	if o.load != nil {
		o.verify(heading)
	}
}

// connection returns the options with which the application connects.
func (o *operator) connection() []kgo.Opt {
	ca, err := os.ReadFile(filepath.Join(o.dir, "ca.pem"))
	target.Must(o, err)
	password, err := os.ReadFile(filepath.Join(o.dir, "shop.password"))
	target.Must(o, err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	return []kgo.Opt{
		kgo.DialTLSConfig(config),
		kgo.SASL(scram.Auth{User: "shop", Pass: strings.TrimSpace(string(password))}.AsSha512Mechanism()),
	}
}

func (o *operator) startLoad() {
	var err error
	o.load, err = ledger.New(ledger.Config{
		Address: bootstrap, Topic: "orders", Partitions: partitions, Clients: 2, Window: 256, Filler: 2000,
		Burst: partitions, Pause: 200 * time.Millisecond, Connection: o.connection(),
	})
	target.Must(o, err)
	o.Cleanup(o.load.Close)
	go o.load.Run(o.Context())
	// A second topic makes the partitions unequal, and shows that the application's user is restricted.
	o.sh(`hw topic create archive --partitions 20
		head -c 6000000 /dev/urandom | base64 -w 1000 | hw produce archive
		if HIGHWATER_CLIENT_SASL_USERNAME=shop HIGHWATER_CLIENT_SASL_PASSWORD=$(cat shop.password) hw consume archive
		then exit 1; fi`)
	o.verify("Install three brokers")
}

// verify checks that writes proceed, and that every acknowledged record is in the log exactly once.
func (o *operator) verify(step string) {
	o.Helper()
	target.Must(o, o.load.AwaitAck(o.deadline(), 4*partitions))
	v, err := o.load.Check(o.deadline())
	target.Must(o, err)
	target.Must(o, o.load.Err())
	if !v.OK() {
		o.Fatalf("%s: %s", step, v)
	}
	fmt.Printf("operations: %-22s %s longest-pause=%s\n", step, v, o.load.TakeLongestGap().Round(time.Millisecond))
}

// interruptRebalance leaves moves in progress that their throttle keeps from completing. The partitions of the
// other topics are nearly empty, and move at once.
func (o *operator) interruptRebalance() {
	o.sh(`highwater cluster rebalance --execute --throttle 1KB --max-moves 2 -b b1:9092 &
		until hw cluster reassign --list | grep -E 'orders|archive'; do sleep 0.1; done
		sleep 2; kill $!; if wait $!; then exit 1; fi`)
	var moving []admin.Reassignment
	target.Must(o, json.Unmarshal([]byte(o.sh("hw cluster reassign --list --output json")), &moving))
	if len(moving) == 0 || len(moving) > 2*2 {
		o.Fatalf("got moves %+v, want one or two to each new broker", moving)
	}
}

// checkBalance checks that n brokers are within 10% in bytes and in actual leaders, and that no throttle is left.
func (o *operator) checkBalance(n int) {
	var usage struct{ Dirs []admin.LogDir }
	var cluster admin.Cluster
	target.Must(o, json.Unmarshal([]byte(o.sh("hw cluster status --wait 1m --output json")), &cluster))
	target.Must(o, json.Unmarshal([]byte(o.sh("hw cluster log-dirs --output json")), &usage))
	bytes, leaders := map[int32]float64{}, map[int32]float64{}
	for _, d := range usage.Dirs {
		bytes[d.Broker] += float64(d.Bytes)
	}
	for _, b := range cluster.Brokers {
		leaders[b.Node] = float64(b.Leads)
	}
	for name, loads := range map[string]map[int32]float64{"bytes": bytes, "leaders": leaders} {
		var mean, worst float64
		for _, load := range loads {
			mean += load / float64(n)
		}
		for _, load := range loads {
			worst = max(worst, math.Abs(load/mean-1))
		}
		if len(loads) != n || !(worst <= 0.1) {
			o.Fatalf("got %s %v, want %d brokers within 10%% of their mean", name, loads, n)
		}
		fmt.Printf("operations: %d brokers are within %.1f%% in %s\n", n, 100*worst, name)
	}
	if text := o.sh("hw topic describe orders; hw topic describe archive"); strings.Contains(text, "throttled") {
		o.Fatalf("a throttle is left:\n%s", text)
	}
}

// loseTwoBrokers kills the active controller and a broker that shares a partition with it, and writes to every
// partition with acks=1.
func (o *operator) loseTwoBrokers() {
	var cluster admin.Cluster
	var topic admin.Topic
	target.Must(o, json.Unmarshal([]byte(o.sh("hw cluster status --wait 1m --output json")), &cluster))
	o.sh("hw topic create events --partitions 10; hw acl add --user shop --operation all --topic events")
	target.Must(o, json.Unmarshal([]byte(o.sh("hw topic describe events --output json")), &topic))
	down := []int32{cluster.Quorum.Leader}
	for _, p := range topic.Partitions {
		if i := slices.Index(p.Replicas, down[0]); i >= 0 && len(down) == 1 {
			down = append(down, p.Replicas[(i+1)%len(p.Replicas)])
		}
	}
	if len(cluster.Quorum.Voters()) != 5 || len(down) != 2 {
		o.Fatalf("got %+v and %+v, want five voters and a replica on their leader", cluster.Quorum, topic)
	}
	events, err := ledger.New(ledger.Config{
		Address: bootstrap, Topic: "events", Partitions: len(topic.Partitions), Clients: 1, Window: 1,
		Connection: o.connection(), Client: []kgo.Opt{kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()},
	})
	target.Must(o, err)
	defer events.Close()
	each := func(script string) { o.sh(fmt.Sprintf("for n in %d %d; do %s; done", down[0], down[1], script)) }
	each("ssh b$n systemctl kill --signal KILL highwater")
	o.sh(`until (hw cluster status || true) | grep 'partitions-under-min-isr'; do sleep 0.2; done`)
	target.Must(o, events.Send(o.deadline(), 20, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9))
	each("ssh b$n systemctl start highwater")
	o.sh("hw cluster status --wait 2m")
	v, err := events.Check(o.deadline())
	target.Must(o, err)
	if !v.OK() || v.Acked != 200 {
		o.Fatal(v)
	}
	fmt.Printf("operations: acks=1 without brokers %v: %s\n", down, v)
	o.verify("two brokers returned")
}
