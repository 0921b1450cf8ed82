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
	"regexp"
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
	requirePrograms(t, "curl", "dpkg", "dpkg-deb")
	failing := device.New(t, "ext4")
	o := &operator{site: newSite(t)}
	spare, onlySpare := t.TempDir(), t.TempDir()
	for n := 1; n <= 3; n++ {
		o.addHost(n, highwater, t.TempDir())
	}
	o.addHost(4, highwater, failing.Dir, t.TempDir())
	o.addHost(5, highwater, t.TempDir(), t.TempDir())

	delete(o.guide, replaceAuthority) // TestReplaceAuthority runs it.
	o.install()
	o.follow("Add an application")
	o.startLoad()
	if testsize.AtLeast(testsize.Nightly) {
		o.buildPackages()
		o.followRestart("Upgrade", 1, 2, 3)
		o.followRestart("Roll back", 1, 2, 3)
		o.follow("Finalize the upgrade")
	} else {
		for _, heading := range []string{"Upgrade", "Roll back", "Finalize the upgrade"} {
			delete(o.guide, heading)
		}
	}
	o.followRestart("Reach the metrics and the console", 1, 2, 3)
	o.sh("highwater schema list") // That step must leave a profile that reaches the registry.
	o.followRestart("Restart a broker", 1)
	for _, heading := range []string{
		"Add an application", "Check health and logs", "Inspect topics and groups", "Inspect topics and groups",
		"Change a setting", "Back up", "Renew the certificates",
	} {
		o.follow(heading)
	}
	o.follow("Add two brokers")
	o.interruptRebalance()
	o.follow("Rebalance")
	o.checkBalance(5)

	failing.LosePower(device.RandomLoss(rand.New(rand.NewPCG(1, 1))))
	failing.Release()
	o.sh(`until (highwater cluster log-dirs || true) | grep '^4 .*nvme1.* offline'; do sleep 0.2; done
		(highwater cluster status --restart 1 || true) | grep restart-under-min-isr`)
	o.verify("with a failed disk")
	o.follow("Replace a failed disk")
	o.sh("ssh b4 umount /mnt/nvme1")
	o.mount(4, 1, spare)
	replacement := o.guide["Replace a failed disk"][0]
	o.follow("Replace a failed disk")
	o.replaceOnlyDisk(replacement, onlySpare)

	o.follow("Tolerate two failures")
	o.loseTwoBrokers()
	o.follow("Remove a broker")
	o.checkBalance(4)
	if len(o.guide) > 0 {
		t.Errorf("these blocks of the guide did not run: %v", o.guide)
	}
}

// install runs the four blocks that take the first hosts from their packages to a healthy cluster.
func (s *site) install() {
	for range 4 {
		s.Log(s.sh(s.guide.next(s, "Install three brokers")))
	}
}

// follow runs the next block under a heading of the guide.
func (o *operator) follow(heading string) {
	o.Helper()
	o.Log(o.sh(o.guide.next(o, heading)))
	if o.load != nil {
		o.verify(heading)
	}
}

// followRestart is follow for a block that must restart brokers. The guide's loops end without an error at the first
// broker that is not safe to restart.
func (o *operator) followRestart(heading string, brokers ...int) {
	o.Helper()
	processID := func(n int) string { return o.sh(fmt.Sprintf("cat b%d/broker", n)) }
	before := map[int]string{}
	for _, n := range brokers {
		before[n] = processID(n)
	}
	o.follow(heading)
	for _, n := range brokers {
		if processID(n) == before[n] {
			o.Fatalf("%s: broker %d still has its old process, want a restart", heading, n)
		}
	}
}

// replaceOnlyDisk gives broker 2 the empty disk dir. It runs the guide's block for broker 4 without storage replace, as
// the text after that block says.
func (o *operator) replaceOnlyDisk(block, dir string) {
	o.sh("ssh b2 systemctl stop highwater; ssh b2 umount /mnt/nvme1")
	o.mount(2, 1, dir)
	block = regexp.MustCompile(`.*storage replace.*\n`).ReplaceAllString(block, "")
	o.Log(o.sh(strings.ReplaceAll(block, "@b4", "@b2")))
	o.verify("a broker's only disk")
}

// buildPackages writes the two packages that the guide installs. One binary stands for both releases: the suite
// upgrade runs different ones together, and the suite systemd installs the complete package.
func (o *operator) buildPackages() {
	o.sh(`install -D ` + highwater + ` package/usr/bin/highwater; install -d package/DEBIAN
		for release in old:1 new:2; do
			printf '%s\n' 'Package: highwater' "Version: ${release#*:}" 'Architecture: all' 'Maintainer: test' \
				'Description: test' >package/DEBIAN/control
			dpkg-deb -Znone --build package highwater-${release%:*}.deb
		done`)
}

// decode runs a command of highwater, and decodes its JSON output into result.
func (o *operator) decode(command string, result any) {
	o.Helper()
	target.Must(o, json.Unmarshal([]byte(o.sh("highwater "+command+" --output json")), result))
}

// connection returns the options with which the application connects.
func (o *operator) connection() []kgo.Opt {
	ca, err := os.ReadFile(filepath.Join(o.dir, "highwater-cluster/admin/ca.pem"))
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
	o.sh(`highwater topic create archive --partitions 20
		head -c 6000000 /dev/urandom | base64 -w 1000 | highwater produce archive
		if highwater consume archive --profile shop; then exit 1; fi`)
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

// interruptRebalance leaves moves in progress that their throttle keeps from completing. A throttle always lets
// the first batch pass, so a partition with no more than that moves at once. The script waits until nothing changes.
func (o *operator) interruptRebalance() {
	o.sh(`highwater cluster rebalance --execute --throttle 1KB --max-moves 2 &
		list() { highwater cluster reassign --list --output json; }
		until grep -E 'orders|archive' <<<"${before:-}" && [ "$(list)" = "$before" ]; do before=$(list); sleep 2; done
		kill $!; if wait $!; then exit 1; fi`)
	var moving []admin.Reassignment
	o.decode("cluster reassign --list", &moving)
	if len(moving) == 0 || len(moving) > 2*2 {
		o.Fatalf("got moves %+v, want one or two to each new broker", moving)
	}
}

// checkBalance checks that n brokers are within 10% in bytes and in actual leaders, and that no throttle is left.
func (o *operator) checkBalance(n int) {
	var usage struct{ Dirs []admin.LogDir }
	var cluster admin.Cluster
	o.decode("cluster status --wait 1m", &cluster)
	o.decode("cluster log-dirs", &usage)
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
	text := o.sh("highwater topic describe orders; highwater topic describe archive")
	if strings.Contains(text, "throttled") {
		o.Fatalf("a throttle is left:\n%s", text)
	}
}

// loseTwoBrokers kills the active controller and a broker that shares a partition with it, and writes to every
// partition with acks=1.
func (o *operator) loseTwoBrokers() {
	var cluster admin.Cluster
	var topic admin.Topic
	o.decode("cluster status --wait 1m", &cluster)
	o.sh(`highwater topic create events --partitions 10
		highwater acl add --user shop --operation all --topic events`)
	o.decode("topic describe events", &topic)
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
	o.sh(`until (highwater cluster status || true) | grep 'partitions-under-min-isr'; do sleep 0.2; done`)
	target.Must(o, events.Send(o.deadline(), 20, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9))
	each("ssh b$n systemctl start highwater")
	o.sh("highwater cluster status --wait 2m")
	v, err := events.Check(o.deadline())
	target.Must(o, err)
	if !v.OK() || v.Acked != 200 {
		o.Fatal(v)
	}
	fmt.Printf("operations: acks=1 without brokers %v: %s\n", down, v)
	o.verify("two brokers returned")
}
