package operations

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
)

const replaceAuthority = "Replace the authority"

// reconnecting makes every rsync of a script end all connections of the brokers, to each other and to clients. It then
// waits until they have connected again, with the files that each has at that moment.
const reconnecting = `rsync() {
	command rsync "$@"
	sleep 1 # A broker uses new files within a second.
	for n in 1 2 3; do ssh b$n ss -KHtn state established; done >ended
	grep -c :9093 ended >>reconnections
	highwater cluster status --wait 1m
	sleep 1
}
`

func TestReplaceAuthority(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "changes the authority of a cluster under load")
	requirePrograms(t, "openssl", "ss")
	s := newSite(t)
	for n := 1; n <= 3; n++ {
		s.addHost(n, highwater, t.TempDir())
	}
	s.install()
	s.sh("cp -r highwater-cluster old; cat b[123]/broker >processes")

	// A client reads its truststore once, so verify starts after the step that gives clients the new one.
	s.sh(s.guide.next(t, replaceAuthority))
	s.sh(`(highwater verify --duration 0 >verify.log 2>&1 & echo $! >verify.pid
			code=0; wait $! || code=$?; echo $code >verify.code) >/dev/null 2>&1 &
		until grep -qs 'inject faults now' verify.log; do test ! -e verify.code; sleep 0.1; done`)
	stopVerify := func() {
		s.sh("test -e verify.code || kill $(cat verify.pid); until test -s verify.code; do sleep 0.1; done")
	}
	t.Cleanup(stopVerify)
	for range 3 {
		s.sh(reconnecting + s.guide.next(t, replaceAuthority))
	}
	if left := s.guide[replaceAuthority]; len(left) > 0 {
		t.Errorf("these blocks of the guide did not run: %v", left)
	}
	stopVerify()
	report, code := s.sh("cat verify.log"), strings.TrimSpace(s.sh("cat verify.code"))
	if code != "0" || !strings.Contains(report, "pass:") {
		t.Fatalf("verify: got exit %s and\n%s\nwant a pass", code, report)
	}
	t.Log(report)
	ended := strings.Fields(s.sh("cat reconnections"))
	if len(ended) != 9 {
		t.Errorf("got %d rounds of reconnections, want one for each of 3 hosts in 3 steps", len(ended))
	}
	fmt.Printf("operations: new authority, with these numbers of sockets between brokers ended: %v\n", ended)

	// No broker has restarted, each has left the old authority, and the directory renews with the new one.
	s.sh(`cat b[123]/broker | cmp processes
		connect() { openssl s_client -verify_return_error -x509_strict -ign_eof "$@" <<<'no request'; }
		for n in 1 2 3; do
			(connect -connect b$n:9092 -verify_hostname b$n -CAfile new-ca.pem 2>&1 || true) |
				grep 'Verification: OK' >/dev/null
			(connect -connect b$n:9092 -CAfile old/admin/ca.pem 2>&1 || true) | grep 'verify failed' >/dev/null
			(connect -connect b$n:9093 -CAfile new-ca.pem -cert old/hosts/b1/broker.pem 2>&1 || true) |
				grep 'alert unknown ca' >/dev/null
			highwater cluster status --restart $n --wait 1m
		done`)
	s.sh(s.guide.next(t, "Renew the certificates") + "highwater cluster status --wait 1m")
}

// The files of two hosts have the same size and time, by which rsync decides unless it compares their contents.
func TestInstall_CorrectsAWrongCopy(t *testing.T) {
	requirePrograms(t)
	s := newSite(t)
	for n := 1; n <= 3; n++ {
		s.addHost(n, highwater, t.TempDir())
	}
	s.sh(s.guide.next(t, "Install three brokers"))
	s.sh(`touch -r highwater-cluster/admin/ca.pem highwater-cluster/hosts/*/*
		rsync -a highwater-cluster/hosts/b2/ root@b3:/etc/highwater/`)
	s.sh(s.guide.next(t, "Install three brokers"))
	if got := s.sh("ssh b3 grep node.id /etc/highwater/server.properties"); got != "node.id=3\n" {
		t.Errorf("got %q on b3, want node.id=3", got)
	}
}

// The case is that of strimzi-kafka-operator, issue 5447: a broker is to advertise a host that its certificate lacks.
func TestRestart_WaitsForACertificateWithTheAdvertisedHost(t *testing.T) {
	requirePrograms(t)
	s := newSite(t)
	for n := 1; n <= 3; n++ {
		s.addHost(n, highwater, t.TempDir())
	}
	s.install()
	const copyFiles = "rsync -ac --chown=highwater:highwater highwater-cluster/hosts/b1/ root@b1:/etc/highwater/\n"
	s.sh("sed -i s,SASL_SSL://b1:,SASL_SSL://10.0.0.1:, highwater-cluster/hosts/b1/server.properties\n" + copyFiles)
	got := s.sh("highwater cluster status --restart 1 2>&1 || echo refused")
	if !strings.Contains(got, "advertises 10.0.0.1") || !strings.HasSuffix(got, "refused\n") {
		t.Fatalf("got\n%s\nwant a refusal that names the advertised host", got)
	}
	s.sh("highwater cluster init --renew\n" + copyFiles + `
		highwater cluster status --restart 1 --wait 1m
		ssh b1 systemctl restart highwater
		highwater cluster status --wait 1m
		highwater topic create renamed --partitions 3
		seq 100 | highwater produce renamed --profile prod -b 10.0.0.1:9092`)
}
