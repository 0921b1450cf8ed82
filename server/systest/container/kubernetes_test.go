package container

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const (
	// timeout bounds each wait. It is far longer than any of them takes.
	timeout = 10 * time.Minute
	// bootstrap is the address of the release "highwater" in the namespace "logs".
	bootstrap = " -b highwater.logs.svc:9092"
	// install installs or upgrades that release.
	install = "helm upgrade --install highwater /opt/deploy/chart -f /opt/testdata/values.yaml --timeout 10m "
)

var hold = flag.Bool("hold", false, "after a failure on Kubernetes, keep the container until its /tmp/hold is removed")

// cluster is Kubernetes in a container.
type cluster struct{ *Container }

// startKubernetes returns a cluster whose current namespace has what testdata/values.yaml refers to.
func startKubernetes(t *testing.T) cluster {
	k := cluster{startWithImage(t)}
	packages := strings.Fields("etcd=3.4 coredns=1.8 kubernetes-server=1.34 kubernetes-node=1.34 " +
		"kubernetes-client=1.34 kubernetes-helm=4.2")
	programs := cache.Dir(t, "kubernetes", fmt.Append(nil, packages), func(dir string) {
		cache.Run(t, dir, "micromamba", append([]string{"create", "-qy", "-p", dir + "/env", "-c", "conda-forge"},
			packages...)...)
	})
	for _, name := range strings.Fields("etcd coredns helm kubectl kubelet kube-apiserver kube-controller-manager " +
		"kube-scheduler kube-proxy") {
		k.Copy(t, filepath.Join(programs, "env/bin", name), "/usr/local/bin")
	}
	keys := filepath.Join(t.TempDir(), "keys")
	target.Must(t, os.Mkdir(keys, 0o700))
	Install(t, "openssl", "openssl")
	cache.Run(t, keys, "bash", target.Value(filepath.Abs("testdata/keys.sh")))
	k.Copy(t, keys, "/opt")
	k.Copy(t, "testdata", "/opt")
	t.Cleanup(func() { k.saveLogs(t) })
	k.Run(t, "bash /opt/testdata/kubernetes.sh; bash /opt/testdata/namespace.sh")
	return k
}

// saveLogs writes the state of the cluster and the logs of its pods to out/container.
func (k cluster) saveLogs(t *testing.T) {
	state, err := k.Try(context.Background(), `set +e; kubectl get all,pvc -A -o wide; kubectl get events -A
		journalctl -q -n 100 -u kubelet; tail -n 2000 /var/log/pods/*/*/*.log; true`)
	target.Must(t, err)
	path := filepath.Join(process.OutputDir(t, "container"), t.Name()+".log")
	target.Must(t, os.WriteFile(path, []byte(state), 0o644))
	if t.Failed() && *hold {
		t.Logf("enter the container with: bash container.sh run %s bash", k.dir)
		k.Try(context.Background(), "touch /tmp/hold; while [ -e /tmp/hold ]; do sleep 1; done")
	}
}

// admin runs a script in which the commands connect as the administrator.
func (k cluster) admin(t *testing.T, script string) string {
	t.Helper()
	return k.Run(t, "export HIGHWATER_CLIENT_CONFIG=/root/client.properties\n"+script)
}

// await repeats a script until it succeeds.
func (k cluster) await(t *testing.T, script string) {
	t.Helper()
	target.Eventually(t, timeout, func() error {
		_, err := k.Try(t.Context(), script+" || { sleep 2; false; }")
		return err
	})
}

// awaitPods waits until n brokers, and no others, are available in their latest revision.
func (k cluster) awaitPods(t *testing.T, n int) {
	t.Helper()
	k.Run(t, "kubectl rollout status statefulset/highwater --timeout 15m")
	k.await(t, fmt.Sprintf(`[ "$(kubectl get pods -l app.kubernetes.io/component=broker `+
		`-o jsonpath='{.items[*].status.containerStatuses[0].ready}')" = %q ]`,
		strings.TrimSpace(strings.Repeat("true ", n))))
}

func (k cluster) awaitHealthy(t *testing.T) {
	t.Helper()
	k.admin(t, "highwater cluster status --wait 10m"+bootstrap)
}

// expect fails the test unless got contains every text.
func expect(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("missing %q in:\n%s", text, got)
		}
	}
}

// The subtests share one release of the chart. Each leaves it with three healthy brokers.
func TestKubernetes(t *testing.T) {
	k := startKubernetes(t)
	t.Run("InvalidValues", k.testInvalidValues)

	k.Run(t, install)
	k.awaitPods(t, 3)
	k.awaitHealthy(t) // The Service refuses connections until the proxy has learned that the pods are ready.
	k.admin(t, "highwater topic create kept -p 1"+bootstrap+"; seq 1000 | highwater produce kept"+bootstrap)
	for _, test := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"Features", k.testFeatures}, {"Backups", k.testBackups}, {"Rollouts", k.testRollouts},
		{"Faults", k.testFaults}, {"ScaleDownWithoutDrain", k.testScaleDownWithoutDrain},
		{"InvalidUpgrades", k.testInvalidUpgrades}, {"Uninstall", k.testUninstall},
	} {
		t.Run(test.name, test.run)
		k.awaitHealthy(t)
		k.admin(t, "highwater consume kept"+bootstrap+" | cmp - <(seq 1000)")
	}
	k.Run(t, "helm uninstall highwater")
	t.Run("SecureByDefault", k.testSecureByDefault)
	t.Run("PlainManifest", k.testPlainManifest)
}

// Values that only the broker can check also fail before anything is installed.
func (k cluster) testInvalidValues(t *testing.T) {
	for values, want := range map[string]string{
		`--set 'config.log\.retention\.hour=1'`: "log.retention.hours",
		"--set tls.secret=external-tls":         "DNS:highwater.logs.svc",
		"--set tls.secret=narrow-tls":           "not highwater-2.logs.svc",
	} {
		if _, err := k.Try(t.Context(), install+values); err == nil {
			t.Fatalf("%s was accepted", values)
		}
		expect(t, k.Run(t, "kubectl logs job/highwater-check"), want)
		const list = "kubectl get statefulsets,services,pdb,networkpolicies,cronjobs -o name"
		if got := k.Run(t, list); got != "" {
			t.Errorf("%s has installed:\n%s", values, got)
		}
		k.Run(t, "helm uninstall highwater")
	}
}

// These values are valid for a new cluster, but would stop the running one.
func (k cluster) testInvalidUpgrades(t *testing.T) {
	expect(t, k.Run(t, "! "+install+"--set shards=1,storage.volumes=1 2>&1"), "set shards=2")
	expect(t, k.Run(t, "! "+install+"--set replicas=1,voters=1 2>&1"), "some of the 3 voters")
	expect(t, k.Run(t, install+"--set replicas=5,voters=5 --dry-run=server"), `add-voter N" for each of [3 4]`)
}

func (k cluster) testFeatures(t *testing.T) {
	begun := time.Now()
	expect(t, k.Run(t, "helm test highwater --logs --timeout 10m"), "pass: ")
	inPod := "kubectl exec highwater-0 -- highwater "
	if got := k.Run(t, inPod+"cluster describe"+bootstrap); strings.Count(got, "zone-a") != 3 {
		t.Errorf("not every broker has its node's zone as its rack:\n%s", got)
	}
	expect(t, k.Run(t, inPod+"cluster log-dirs"+bootstrap), "/var/lib/highwater ", "/var/lib/highwater-1 ")
	expect(t, k.Run(t, inPod+"debug bundle - --cpu-profile 0"+bootstrap+" | tar -tz"), "manifest.json", "metrics.txt")

	const outside = " -b 10.87.0.1:30091"
	expect(t, k.admin(t, "highwater cluster describe"+outside), "10.87.0.1:30090", "10.87.0.1:30092")
	k.admin(t, "highwater consume kept"+outside+" | cmp - <(seq 1000)")
	k.admin(t, "echo secret >/tmp/password; highwater user set alice --password-file /tmp/password"+bootstrap)
	for user, want := range map[string]string{"alice": "authoriz", "admin": "authentic"} {
		expect(t, strings.ToLower(k.admin(t, "! HIGHWATER_CLIENT_SASL_PASSWORD=secret HIGHWATER_CLIENT_SASL_USERNAME="+
			user+" highwater consume kept"+outside+" 2>&1")), want)
	}

	k.Run(t, `kubectl create secret tls highwater-tls --cert /opt/keys/renewed.crt --key /opt/keys/renewed.key \
		--dry-run=client -o yaml | kubectl replace -f -`)
	for i := range 3 { // A broker reads the files when a client connects.
		k.await(t, fmt.Sprintf(`%scluster status%s && [[ $(kubectl logs highwater-%d) == *CN=renewed* ]]`,
			inPod, bootstrap, i))
	}

	// A broker warns about an advertised address only after it has tried that for 90 s.
	time.Sleep(time.Until(begun.Add(100 * time.Second)))
	for line := range strings.Lines(k.Run(t, "kubectl logs -l app.kubernetes.io/component=broker --tail -1")) {
		if !json.Valid([]byte(line)) || strings.Contains(line, "correct advertised.listeners") ||
			strings.Contains(line, "configuration: ") || strings.Contains(line, "ignoring environment") {
			t.Errorf("a broker has logged: %s", line)
		}
	}

	// The disruption budget allows one eviction, and refuses a second until that broker is back.
	const evict = `echo '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "highwater-%[1]d"}}' |
		kubectl create --raw /api/v1/namespaces/logs/pods/highwater-%[1]d/eviction -f - 2>&1`
	expect(t, k.Run(t, fmt.Sprintf(evict, 0)+"\n! "+fmt.Sprintf(evict, 1)), "disruption budget")
	k.awaitPods(t, 3)
}

// The CronJob makes a backup, and prunes the previous one.
func (k cluster) testBackups(t *testing.T) {
	for _, job := range []string{"first", "second"} {
		k.Run(t, "kubectl create job --from cronjob/highwater-backup "+job)
		conditions := "kubectl get job " + job + " -o jsonpath='{.status.conditions[*].type}'"
		k.await(t, conditions+" | grep -E 'Complete|Failed'")
		expect(t, k.Run(t, conditions), "Complete")
	}
	volume := k.Run(t, "kubectl get pvc backups -o jsonpath={.spec.volumeName}")
	from := " --from file:///srv/" + strings.TrimPrefix(volume, "volume-") + "/test"
	list := k.Run(t, "highwater backup list"+from)
	if strings.Count(list, "\n") != 1 {
		t.Errorf("want a header and one backup:\n%s", list)
	}
	k.Run(t, "highwater backup verify"+from)
}

// A broker that is removed with the only replica of a partition still has it when it returns.
func (k cluster) testScaleDownWithoutDrain(t *testing.T) {
	k.addBroker(t)
	k.admin(t, "highwater topic create single -p 1 -r 1"+bootstrap)
	k.admin(t, "highwater cluster reassign single=3 --wait 10m"+bootstrap)
	k.admin(t, "seq 100 | highwater produce single"+bootstrap)
	k.Run(t, install)
	k.awaitPods(t, 3)
	expect(t, k.admin(t, "! highwater cluster status"+bootstrap), "partitions-offline")

	k.Run(t, install+"--set replicas=4")
	k.awaitPods(t, 4)
	k.awaitHealthy(t)
	k.admin(t, "highwater consume single"+bootstrap+" | cmp - <(seq 100)")
	k.removeBroker(t)
}

// The caller checks that the records are still there.
func (k cluster) testUninstall(t *testing.T) {
	k.Run(t, "helm uninstall highwater")
	k.await(t, `[ -z "$(kubectl get pods -l app.kubernetes.io/component=broker -o name)" ]`)
	k.Run(t, install)
	k.awaitPods(t, 3)
}

// addBroker and removeBroker follow docs/operating/kubernetes.md.
func (k cluster) addBroker(t *testing.T) {
	k.Run(t, install+"--set replicas=4")
	k.awaitPods(t, 4)
}

func (k cluster) removeBroker(t *testing.T) {
	k.admin(t, "highwater cluster drain 3 --wait 10m"+bootstrap)
	k.Run(t, install)
	k.awaitPods(t, 3)
	k.admin(t, "highwater cluster config unset cordoned.log.dirs --broker 3"+bootstrap)
	k.admin(t, "highwater cluster unregister-broker 3"+bootstrap)
	k.Run(t, "kubectl delete pvc data-highwater-3 data-1-highwater-3")
}

// login makes the commands after it log in to the plain manifest, through port forwarding.
const login = `export HIGHWATER_CLIENT_SECURITY_PROTOCOL=SASL_PLAINTEXT HIGHWATER_CLIENT_SASL_USERNAME=admin
	export HIGHWATER_CLIENT_SASL_PASSWORD=$(kubectl get secret highwater-admin -o jsonpath={.data.password} | base64 -d)
	`

// A release without security gets the default one only by the documented step, and then keeps its Secrets.
func (k cluster) testSecureByDefault(t *testing.T) {
	const (
		defaults = `helm upgrade --install highwater /opt/deploy/chart --timeout 10m \
			--set image=localhost/highwater:test,onePerNode=false \
			--set 'resources.requests.cpu=100m,resources.requests.memory=512Mi' \
			--set 'config.memory\.max\.bytes=512MiB' `
		inPod   = "kubectl exec -i highwater-0 -- highwater "
		at      = " -b highwater-0.defaults.svc:9092"
		secrets = "kubectl get secret highwater-tls highwater-admin highwater-metrics -o jsonpath='{.items[*].data}'"
	)
	k.Run(t, "kubectl create namespace defaults; kubectl config set-context --current --namespace defaults")
	k.Run(t, defaults+"--set tls.generate=false,sasl.generate=false")
	k.awaitPods(t, 3)
	k.Run(t, inPod+"topic create t -p 1"+at+"; seq 100 | "+inPod+"produce t"+at)
	expect(t, k.Run(t, "! "+defaults+" 2>&1"), "tls.generate=false", "sasl.generate=false", "delete statefulset")

	k.Run(t, "kubectl delete statefulset highwater --cascade=foreground; "+defaults)
	k.awaitPods(t, 3)
	k.Run(t, inPod+"consume t"+at+" | cmp - <(seq 100)")
	k.Run(t, "! highwater topic list --timeout 5s"+at)
	before := k.Run(t, secrets)
	k.Run(t, defaults)
	if k.Run(t, secrets) != before {
		t.Error("an upgrade has changed the generated Secrets")
	}
	k.Run(t, "helm uninstall highwater")
}

// The plain manifest runs in any namespace, and serves clients through kubectl port-forward.
func (k cluster) testPlainManifest(t *testing.T) {
	k.Run(t, `kubectl create namespace plain; kubectl config set-context --current --namespace plain
		cd /opt/keys
		kubectl create secret generic highwater-tls --from-file tls.crt=plain.crt --from-file tls.key=plain.key \
			--from-file ca.crt
		for name in admin metrics; do kubectl create secret generic highwater-$name --from-literal password=$name; done
		sed -e 's|image: .*|image: localhost/highwater:test|' -e 's|kubernetes.io/hostname|no-such-label|' \
			-e 's/cpu: "2"/cpu: 100m/; s/memory: 4Gi/memory: 512Mi/; s/=75%/=512MiB/' /opt/deploy/kubernetes.yaml |
			kubectl apply -f -`)
	k.awaitPods(t, 3)
	k.Run(t, `for i in 0 1 2; do
		systemd-run -q -E HOME=/root /usr/local/bin/kubectl port-forward highwater-$i 4${i}92; done`)
	k.await(t, login+"highwater cluster status -b localhost:4092")
	k.Run(t, login+"highwater topic create t -p 6 -b localhost:4092; seq 100 | highwater produce t -b localhost:4192")
	k.Run(t, login+"highwater consume t -b localhost:4292 | sort -n | cmp - <(seq 100)")
	expect(t, k.Run(t, "kubectl exec highwater-0 -- highwater debug bundle - --cpu-profile 0 "+
		"-b highwater-0.plain.svc:9092 | tar -tz"), "manifest.json")
}
