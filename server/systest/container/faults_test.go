package container

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
	"github.com/highwater-log/highwater/server/verify"
)

var (
	rollouts     = flag.Int("rollouts", 5, "rollouts under highwater verify")
	maxWriteWait = flag.Duration("max-write-wait", 3*time.Second, "how long a write may wait during a rollout")
)

// step is something that happens to the cluster. It returns when the cluster has recovered.
type step struct {
	name string
	run  func()
}

// verify runs highwater verify during the steps, and fails the test unless it passes. It prints the longest outage of
// writes in each step, and saves the report in out/container.
func (k cluster) verify(t *testing.T, steps []step) *verify.Report {
	unit := "verify-" + filepath.Base(t.Name())
	k.Run(t, fmt.Sprintf(`systemd-run -q -u %[1]s -p TimeoutStopSec=15min -p StandardOutput=file:/tmp/%[1]s.json \
		-p StandardError=file:/tmp/%[1]s.log /usr/local/bin/highwater verify --command-config /root/client.properties \
		--duration 0 --rate 20 --timeout 5m --dir /tmp --output json`, unit)+bootstrap)
	k.await(t, "grep -q 'inject faults now' /tmp/"+unit+".log")
	times := []time.Time{time.Now()}
	for _, s := range steps {
		s.run()
		k.awaitHealthy(t)
		times = append(times, time.Now())
	}
	text := k.Run(t, fmt.Sprintf("systemctl stop %[1]s; cat /tmp/%[1]s.json", unit))
	target.Must(t, os.WriteFile(filepath.Join(process.OutputDir(t, "container"), unit+".json"), []byte(text), 0o644))
	report := &verify.Report{}
	target.Must(t, json.Unmarshal([]byte(text), report))

	for i, s := range steps {
		longest := "none of " + report.MinOutage.String()
		var length verify.Millis
		for _, o := range report.Outages {
			if o.Kind == verify.Write && o.To.After(times[i]) && o.From.Before(times[i+1]) && o.Length > length {
				length, longest = o.Length, o.Length.String()
			}
		}
		fmt.Printf("kubernetes: %s took %s, longest outage of writes: %s\n", s.name,
			times[i+1].Sub(times[i]).Round(time.Second), longest)
	}
	fmt.Printf("kubernetes: %s, with %d records, %d transactions and %d anomalies; longest write wait: %s\n",
		report.Verdict, report.Totals.Records, report.Totals.Transactions, report.Totals.Anomalies,
		report.LongestWriteWait)
	if report.Verdict != verify.Pass || report.Ended.Before(times[len(steps)]) {
		t.Errorf("verify ended at %s: %s\n%v\n%v", report.Ended, report.Summary(), report.Anomalies, report.Unknown)
	}
	return report
}

// podIDs returns the UIDs of the brokers' pods.
func (k cluster) podIDs(t *testing.T) []string {
	return strings.Fields(k.Run(t,
		"kubectl get pods -l app.kubernetes.io/component=broker -o jsonpath='{.items[*].metadata.uid}'"))
}

// replacePods deletes pods, and waits until new ones have their names. The wait of kubectl delete can hang when the
// StatefulSet creates a pod again at once.
func (k cluster) replacePods(t *testing.T, names string) {
	ids := "kubectl get pods " + names + " --no-headers -o custom-columns=:metadata.uid"
	k.Run(t, ids+" >/tmp/old-pods; kubectl delete pods --wait=false "+names)
	k.await(t, ids+" >/tmp/new-pods && ! grep -Ff /tmp/old-pods /tmp/new-pods")
}

// Rollouts alternate between a restart and an upgrade that changes a setting.
func (k cluster) testRollouts(t *testing.T) {
	var steps []step
	for i := range *rollouts {
		steps = append(steps, step{fmt.Sprint("rollout ", i+1), func() {
			before := k.podIDs(t)
			switch i % 4 {
			case 1:
				k.Run(t, install+`--set 'config.num\.partitions=2'`)
			case 3:
				k.Run(t, install)
			default:
				k.Run(t, "kubectl rollout restart statefulset/highwater")
			}
			k.awaitPods(t, 3)
			for n, id := range k.podIDs(t) {
				if id == before[n] {
					t.Errorf("rollout %d has not replaced pod %d", i+1, n)
				}
			}
		}})
	}
	if wait := k.verify(t, steps).LongestWriteWait; wait.Duration() > *maxWriteWait {
		t.Errorf("a write has waited %s during a rollout, and the limit is %s", wait, *maxWriteWait)
	}
	k.Run(t, install) // With some numbers of rollouts, the setting is still changed.
	k.awaitPods(t, 3)
}

func (k cluster) testFaults(t *testing.T) {
	k.verify(t, []step{
		{"a lost volume", func() { k.loseVolume(t) }},
		{"3 to 4 brokers", func() {
			before := k.podIDs(t)
			k.addBroker(t)
			if after := k.podIDs(t); fmt.Sprint(after[:3]) != fmt.Sprint(before) {
				t.Error("adding a broker has restarted the others")
			}
			k.admin(t, "highwater cluster rebalance --execute"+bootstrap)
			var cluster struct{ Brokers []struct{ Replicas int } }
			described := k.admin(t, "highwater cluster describe --output json"+bootstrap)
			target.Must(t, json.Unmarshal([]byte(described), &cluster))
			if len(cluster.Brokers) != 4 || cluster.Brokers[3].Replicas == 0 {
				t.Errorf("the new broker has no replicas: %s", described)
			}
		}},
		{"4 to 3 brokers", func() { k.removeBroker(t) }},
		{"all pods deleted", func() {
			k.replacePods(t, "highwater-0 highwater-1 highwater-2")
			k.awaitPods(t, 3)
		}},
	})
}

// loseVolume replaces the volumes of a voter, and checks that its pod is ready only once they are refilled.
func (k cluster) loseVolume(t *testing.T) {
	// The throttle makes the refill take longer than the start of a pod.
	k.admin(t, "for i in {1..300}; do printf '%0100000d\\n' $i; done | highwater produce bulk"+bootstrap)
	k.admin(t, "highwater cluster config set follower.replication.throttled.rate=2000000 --broker 1"+bootstrap)
	k.admin(t, "highwater topic alter bulk --config 'follower.replication.throttled.replicas=*'"+bootstrap)

	const volume = "kubectl get pvc data-highwater-1 -o jsonpath={.spec.volumeName}"
	before := k.Run(t, volume)
	k.Run(t, "kubectl delete pvc data-highwater-1 data-1-highwater-1 --wait=false")
	k.replacePods(t, "highwater-1")
	k.await(t, "kubectl wait --for condition=Ready pod/highwater-1")
	status := k.admin(t, "highwater cluster status --output json"+bootstrap+" || true")
	if !strings.Contains(status, `"findings"`) || strings.Contains(status, `"partitions-under`) ||
		strings.Contains(status, `"voter-replaced"`) {
		t.Errorf("the pod is ready too early: %s", status)
	}
	if k.Run(t, volume) == before {
		t.Error("the pod still has its volume")
	}
	k.admin(t, "highwater cluster config unset follower.replication.throttled.rate --broker 1"+bootstrap)
}
