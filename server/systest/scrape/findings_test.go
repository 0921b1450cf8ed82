package scrape

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/prometheus"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// findingTimeout exceeds the longest pause between two checks of another server.
const findingTimeout = 2 * time.Minute

// exitFinding is the exit code of `cluster status` for a cluster that is unhealthy, or a restart that is unsafe.
const exitFinding = 10

// monitored is a cluster that a real Prometheus watches with the shipped rules.
type monitored struct {
	*target.Cluster
	t          *testing.T
	nodes      []*harness
	prometheus *prometheus.Server
}

func requirePrometheus(t *testing.T) {
	t.Helper()
	testsize.Require(t, testsize.CI, "needs Prometheus")
	t.Parallel()
}

func startMonitored(t *testing.T, o target.Options) *monitored {
	t.Helper()
	address := strings.Replace(process.FreeAddress(t), "127.0.0.1", "127.0.0.{id}", 1)
	o.Properties = append(o.Properties, "http.listener="+address, "journal.bytes=64MiB", "log.reserve.bytes=0",
		"self.healing.disk.full.percent=100")
	m := &monitored{Cluster: target.Start(t, highwater, o), t: t}
	var targets []string
	for i, b := range m.Brokers {
		targets = append(targets, strings.Replace(address, "{id}", strconv.Itoa(i+1), 1))
		m.nodes = append(m.nodes, &harness{b, targets[i]})
	}
	m.prometheus = prometheus.StartShipped(t, targets...)
	m.await(0, "cluster status")
	return m
}

// await repeats a command until it has the exit code and prints the texts.
func (m *monitored) await(code int, line string, texts ...string) {
	m.t.Helper()
	target.Eventually(m.t, findingTimeout, func() error {
		_, err := m.Try(m.t, code, line, texts...)
		return err
	})
}

// awaitAlert waits until an alert fires, or has ended while all nodes are still scraped.
func (m *monitored) awaitAlert(name string, fires bool) {
	m.t.Helper()
	target.Eventually(m.t, findingTimeout, func() error {
		firing, err := m.prometheus.Firing(m.t)
		if err != nil {
			return err
		}
		if slices.Contains(firing, name) != fires {
			return fmt.Errorf("alerts: got %v, want %s to fire: %t", firing, name, fires)
		}
		if fires {
			return nil
		}
		return m.prometheus.HasData(fmt.Sprintf("count(highwater_ready) == %d", len(m.nodes)))
	})
}

// awaitSync waits until /syncz of a broker has the status code and the text.
func (m *monitored) awaitSync(id, code int, text string) {
	m.t.Helper()
	target.Eventually(m.t, findingTimeout, func() error {
		got, body := m.nodes[id-1].get(m.t, "/syncz")
		return target.Expect(got == code && strings.Contains(body, text), "/syncz: got %d %q, want %d and %q",
			got, body, code, text)
	})
}

// awaitBlocked waits until a finding of broker id fails the status and /syncz, prevents a restart, and fires its alert.
func (m *monitored) awaitBlocked(id int, finding, alert string) {
	m.t.Helper()
	m.await(exitFinding, "cluster status", finding)
	m.await(exitFinding, fmt.Sprint("cluster status --restart ", id), finding)
	m.awaitSync(id, http.StatusServiceUnavailable, finding)
	m.awaitAlert(alert, true)
}

func (m *monitored) awaitRepaired(id int, alert string) {
	m.t.Helper()
	m.await(0, "cluster status")
	m.awaitSync(id, http.StatusOK, "in sync")
	m.awaitAlert(alert, false)
}

// keystores are the TLS files of the brokers of a cluster.
type keystores struct {
	dir       string
	authority *certs.Authority
}

const year = 365 * 24 * time.Hour

func newKeystores(t *testing.T, brokers int) *keystores {
	t.Helper()
	k := &keystores{t.TempDir(), target.Value(certs.NewAuthority(time.Now().Add(year)))}
	k.write(t, "ca.pem", k.authority.PEM())
	for id := 1; id <= brokers; id++ {
		k.issue(t, id, year)
	}
	return k
}

func (k *keystores) write(t *testing.T, name string, content []byte) {
	t.Helper()
	target.Must(t, os.WriteFile(filepath.Join(k.dir, "next"), content, 0o600))
	target.Must(t, os.Rename(filepath.Join(k.dir, "next"), filepath.Join(k.dir, name)))
}

func (k *keystores) issue(t *testing.T, id int, validity time.Duration) {
	t.Helper()
	keystore := target.Value(k.authority.Issue("broker", event.NodeID(id), time.Now().Add(validity)))
	k.write(t, fmt.Sprint(id, ".pem"), keystore)
}

// options describes brokers that use TLS among themselves.
func (k *keystores) options(t *testing.T, brokers int) target.Options {
	return target.Options{Data: process.DataDirs(t, brokers), Properties: []string{
		"listener.security.protocol.map=CONTROLLER:SSL", "ssl.keystore.type=PEM", "ssl.truststore.type=PEM",
		"ssl.keystore.location=" + k.dir + "/{id}.pem", "ssl.truststore.location=" + k.dir + "/ca.pem",
	}}
}

func TestFindings_ExpiringCertificate(t *testing.T) {
	requirePrometheus(t)
	k := newKeystores(t, 3)
	m := startMonitored(t, k.options(t, 3))
	k.issue(t, 2, time.Hour)
	m.await(0, "cluster status", "warning (credentials-expiring): broker 2, listener CONTROLLER")
	m.awaitAlert("CredentialsExpiring", true)
	target.Must(t, m.prometheus.HasData("count(highwater_credential_expiry_timestamp_seconds - time() < 3600) == 1"))
	m.await(0, "cluster status --restart 2")
	k.issue(t, 2, year)
	m.awaitRepaired(2, "CredentialsExpiring")
}

// The open connections outlive the certificates, so the cluster works until a broker is restarted.
func TestFindings_ExpiredCertificates(t *testing.T) {
	requirePrometheus(t)
	k := newKeystores(t, 3)
	for id := 1; id <= 3; id++ {
		k.issue(t, id, 40*time.Second)
	}
	m := startMonitored(t, k.options(t, 3))
	m.awaitBlocked(3, "certificate-expired", "CertificateExpired")
	k.issue(t, 3, year)
	m.await(exitFinding, "cluster status --restart 3", "certificate-rejected") // It could not reach the others.
	k.issue(t, 1, year)
	k.issue(t, 2, year)
	m.awaitRepaired(3, "CertificateExpired")
	m.await(0, "cluster status --restart 3")
	m.Brokers[2].Stop(t)
	m.Brokers[2].Start(t)
	m.awaitRepaired(3, "CertificateRejected")
}

func TestFindings_CertificateOfAnUnknownAuthority(t *testing.T) {
	requirePrometheus(t)
	k := newKeystores(t, 3)
	m := startMonitored(t, k.options(t, 3))
	m.awaitSync(3, http.StatusOK, "in sync")
	former := k.authority
	k.authority = target.Value(certs.NewAuthority(time.Now().Add(year)))
	k.issue(t, 3, year)
	m.await(exitFinding, "cluster status --restart 3", "certificate-rejected")
	m.awaitBlocked(3, "certificate-rejected", "CertificateRejected")
	k.write(t, "ca.pem", append(former.PEM(), k.authority.PEM()...))
	m.awaitRepaired(3, "CertificateRejected")
}

// No client logs in, so the broker must notice the outage by itself, both before and after its restart.
func TestFindings_FailingKeyURL(t *testing.T) {
	requirePrometheus(t)
	public, _, err := ed25519.GenerateKey(nil)
	target.Must(t, err)
	var down atomic.Bool
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, `{"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": %q}]}`,
			base64.RawURLEncoding.EncodeToString(public))
	}))
	t.Cleanup(provider.Close)
	m := startMonitored(t, target.Options{Data: process.DataDirs(t, 1), Properties: []string{
		"listeners=PLAINTEXT://{address},SASL_PLAINTEXT://" + process.FreeAddress(t), "num.shards=1",
		"sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=" + provider.URL,
		"sasl.oauthbearer.expected.issuer=issuer", "sasl.oauthbearer.expected.audience=kafka",
	}})
	m.awaitSync(1, http.StatusOK, "in sync")
	down.Store(true)
	m.Brokers[0].Stop(t)
	m.Brokers[0].Start(t)
	if code, body := m.nodes[0].get(t, "/syncz"); code == http.StatusOK {
		t.Fatalf("/syncz of a broker without signing keys: got %d %q, want a failure", code, body)
	}
	m.awaitBlocked(1, "signing-keys-failing", "SigningKeysFailing")
	down.Store(false)
	m.awaitRepaired(1, "SigningKeysFailing")
	down.Store(true)
	m.await(exitFinding, "cluster status --restart 1", "signing-keys-failing", "503")
}

func TestFindings_FailingObjectStore(t *testing.T) {
	requirePrometheus(t)
	store := filepath.Join(t.TempDir(), "store")
	target.Must(t, os.Mkdir(store, 0o700))
	m := startMonitored(t, target.Options{
		Data: process.DataDirs(t, 1), Properties: []string{"remote.storage.url=file://" + store, "num.shards=1"},
	})
	m.await(0, "cluster status")
	target.Must(t, os.Rename(store, store+".away"))
	m.await(exitFinding, "cluster status", "remote-storage-unusable", "does not exist") // The broker leads nothing.
	target.Must(t, os.Rename(store+".away", store))
	m.await(0, "cluster status")

	m.CreateTopic(t, "tiered", 1, "remote.storage.enable=true")
	m.awaitAlert("RemoteStorageFailing", false)
	target.Must(t, os.Rename(store, store+".away"))
	m.awaitAlert("RemoteStorageFailing", true)
	m.await(exitFinding, "cluster status", "remote-storage-failing", "does not exist")
	target.Must(t, os.Rename(store+".away", store))
	m.awaitRepaired(1, "RemoteStorageFailing")
}

func TestFindings_MissingDiskAfterHealing(t *testing.T) {
	requirePrometheus(t)
	data, second := process.DataDirs(t, 4), process.DataDirs(t, 4)
	for i := range data {
		data[i] += "," + second[i]
	}
	m := startMonitored(t, target.Options{
		Data: data, Args: []string{"--shards", "2"}, Properties: []string{"replica.replacement.timeout.ms=5000"},
	})
	m.Run(t, 0, "topic create t -p 8 -r 3")
	m.await(0, "cluster status")
	m.Run(t, 0, "cluster maintenance start")
	m.Brokers[3].Stop(t)
	target.Must(t, os.Rename(second[3], second[3]+".away"))
	m.Brokers[3].Start(t)
	m.await(exitFinding, "cluster status", "disk-offline", "partitions-under-replicated")
	m.Run(t, 0, "cluster maintenance end")
	target.Eventually(t, findingTimeout, func() error {
		printed := m.Command(t, "cluster", "status", "--output", "json").Stdout
		isHealed := strings.Count(printed, `"offline_replicas": 0`) == 4 &&
			!strings.Contains(printed, "partitions-under")
		return target.Expect(isHealed, "the replicas are not replaced yet:\n%s", printed)
	})
	m.Run(t, exitFinding, "cluster status", "disk-offline", second[3])
	m.awaitSync(4, http.StatusServiceUnavailable, "disk-offline")
	m.awaitAlert("DiskOffline", true)
	m.await(0, "cluster status --restart 4") // A restart belongs to the remedy.
	target.Must(t, os.RemoveAll(second[3]))
	target.Must(t, os.Rename(second[3]+".away", second[3]))
	m.awaitRepaired(4, "DiskOffline")
}

func TestFindings_NextStart(t *testing.T) {
	requirePrometheus(t)
	const valid = "journal.bytes=64MiB\nlog.reserve.bytes=0\nnum.shards=1\n"
	file := process.ConfigFile(t, valid)
	m := startMonitored(t, target.Options{Data: process.DataDirs(t, 1), Args: []string{"--config", file}})
	target.Must(t, os.WriteFile(file, []byte(valid+"num.partitons=3"), 0o600))
	m.awaitBlocked(1, "next-start-failing", "NextStartFailing")
	m.Run(t, exitFinding, "cluster status", "num.partitons")
	target.Must(t, os.WriteFile(file, []byte(valid), 0o600))
	m.awaitRepaired(1, "NextStartFailing")

	data := m.Brokers[0].Data
	target.Must(t, os.Rename(data, data+".away"))
	m.await(exitFinding, "cluster status --restart 1", "store-missing", "no longer holds the store")
	m.awaitAlert("StoreMissing", true)
	target.Must(t, os.Rename(data+".away", data))
	m.awaitRepaired(1, "StoreMissing")
}

// A broker keeps acknowledging writes to open files that have been deleted, so it must not count as a copy.
func TestFindings_MissingStoreBlocksOtherRestarts(t *testing.T) {
	requirePrometheus(t)
	m := startMonitored(t, target.Options{Data: process.DataDirs(t, 3)})
	m.Run(t, 0, "topic create t -p 3 -r 3")
	m.await(0, "cluster status --restart 2")
	data := m.Brokers[0].Data
	target.Must(t, os.Rename(data, data+".away"))
	m.Run(t, exitFinding, "cluster status --restart 2", "store-missing", "broker 1")
	target.Must(t, os.Rename(data+".away", data))
	m.await(0, "cluster status --restart 2")
}

// A controller without the broker role reports its own problems through a broker, and those of the cluster as metrics.
func TestFindings_DedicatedController(t *testing.T) {
	requirePrometheus(t)
	address := process.FreeAddress(t)
	common := "num.shards=1\njournal.bytes=64MiB\nhealth.check.interval.ms=500\ncontroller.quorum.voters=1@" + address
	file := process.ConfigFile(t, common, "process.roles=controller")
	controller := newHarness(t, "--listen", "CONTROLLER://"+address, "--config", file)
	broker := newHarness(t, "--config", process.ConfigFile(t, common, "process.roles=broker", "broker.id=2"))
	other := newHarness(t, "--config", process.ConfigFile(t, common, "process.roles=broker", "broker.id=3"))
	controller.Launch(t)
	broker.Start(t)
	m := &monitored{
		Cluster: &target.Cluster{Binary: highwater, Nodes: []target.Node{{Address: broker.Address}}},
		t:       t, nodes: []*harness{controller, broker},
		prometheus: prometheus.StartShipped(t, controller.http, broker.http),
	}
	m.await(0, "cluster status")
	target.Eventually(t, findingTimeout, func() error {
		return m.prometheus.HasData(`highwater_finding{finding="checks-incomplete"} == 0`)
	})
	target.Must(t, os.Rename(file, file+".away"))
	m.awaitBlocked(1, "next-start-failing", "NextStartFailing")
	target.Must(t, os.Rename(file+".away", file))
	m.awaitRepaired(1, "NextStartFailing")

	other.Start(t)
	m.awaitAlert("QuorumWithoutSpare", true)
	other.Stop(t)
	m.awaitAlert("BrokerFenced", true)
	m.await(0, "cluster unregister-broker 3")
	m.awaitRepaired(2, "BrokerFenced")
}
