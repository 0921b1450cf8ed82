package main

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/certs"
)

// rsync 3.2.7 skips a file whose size and time match, as those of two hosts do, unless it has -c.
func TestClusterInit_PrintsACopyThatComparesContents(t *testing.T) {
	enterHome(t)
	for _, args := range []string{"b1 b2 b3", "--add b4", "--renew"} {
		expectCommand(t, 0, "rsync -ac ", "cluster init "+args)
	}
}

const hostDirs = "highwater-cluster/hosts/"

func editProperties(t *testing.T, host, from, to string) {
	t.Helper()
	path := hostDirs + host + "/server.properties"
	text := string(readOrFail(t, path))
	if !strings.Contains(text, from) {
		t.Fatalf("got\n%s\nwant %q in it", text, from)
	}
	writeOrFail(t, path, []byte(strings.Replace(text, from, to, 1)))
}

func TestConfigCheck_ReadsTheFilesThatClusterInitWrote(t *testing.T) {
	enterHome(t)
	expectCommand(t, 0, "", "cluster init b1 b2 b3 --config-dir /absent --log-dirs data")
	const check = "config check --strict " + hostDirs + "b2/server.properties"
	expectCommand(t, 0, "in place of /absent/broker.pem", check)

	if err := os.CopyFS("etc", os.DirFS(hostDirs+"b2")); err != nil {
		t.Fatal(err)
	}
	expectCommand(t, cli.ExitFinding, "open /absent/broker.pem", "config check etc/server.properties")

	editProperties(t, "b2", "/absent/ca.pem", "/absent/ac.pem")
	expectCommand(t, cli.ExitFinding, "open /absent/ac.pem", check)
	editProperties(t, "b2", "/absent/ac.pem", "/absent/ca.pem")
	writeOrFail(t, hostDirs+"b2/broker.pem", readOrFail(t, hostDirs+"b3/broker.pem"))
	expectCommand(t, cli.ExitFinding, "belongs to broker 3, not 2", check)
}

// Strimzi issues each certificate for its broker's advertised hosts since its pull request 5460, and
// `cockroach cert create-node` takes the name of a load balancer (cockroachdb/docs, issue 6090).
func TestClusterInit_IssuesForTheConfiguredNames(t *testing.T) {
	enterHome(t)
	expectNames := func(host, want string) {
		t.Helper()
		leaf := verifiedKeystore(t, host).Leaf
		if got := fmt.Sprint(leaf.DNSNames, leaf.IPAddresses); got != want {
			t.Errorf("%s: got a certificate for %s, want %s", host, got, want)
		}
	}
	expectCommand(t, 0, "", "cluster init b1 b2 b3")
	editProperties(t, "b1", "SASL_SSL://b1:", "SASL_SSL://Public1.example.com:")
	editProperties(t, "b2", "CONTROLLER://b2:", "CONTROLLER://10.0.0.2:")
	editProperties(t, "b2", "127.0.0.1:9644", "https://console.example.com:9644")
	writeOrFail(t, "highwater-cluster/admin/extra-names", []byte("kafka.example.com:9092\n"))
	expectCommand(t, cli.ExitUsage, "without a port", "cluster init --renew")
	writeOrFail(t, "highwater-cluster/admin/extra-names", []byte("kafka.example.com\n"))
	expectCommand(t, 0, "", "cluster init --renew")
	expectCommand(t, 0, "", "cluster init --add b4")
	expectNames("b1", "[b1 public1.example.com kafka.example.com] []")
	expectNames("b2", "[b2 console.example.com kafka.example.com] [10.0.0.2]")
	expectNames("b4", "[b4 kafka.example.com] []")

	editProperties(t, "b1", "Public1", "public2")
	expectCommand(t, 0, "b1 is no longer valid for public1.example.com:", "cluster init --renew")
	expectNames("b1", "[b1 public2.example.com kafka.example.com] []")
}

// testAuthority is an authority whose files are NAME.pem, with its issuers, and NAME.key.
type testAuthority struct {
	cert       *x509.Certificate
	key        crypto.Signer
	own, chain []byte // PEM
	flags      string
}

// writeAuthority completes template. A nil parent makes it a root, and a nil key stands for one on the curve P-256.
func writeAuthority(
	t *testing.T, name string, template x509.Certificate, key crypto.Signer, parent *testAuthority,
) *testAuthority {
	t.Helper()
	if key == nil {
		key, _ = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	template.Subject.CommonName = name
	template.IsCA, template.BasicConstraintsValid = true, true
	if template.NotAfter.IsZero() {
		template.NotAfter = time.Now().AddDate(3, 0, 0)
	}
	if parent == nil {
		parent = &testAuthority{cert: &template, key: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, &template, parent.cert, key.Public(), parent.key)
	if err != nil {
		t.Fatal(err)
	}
	a := &testAuthority{key: key, flags: fmt.Sprintf(" --ca-cert %s.pem --ca-key %[1]s.key", name)}
	a.cert, _ = x509.ParseCertificate(der)
	a.own = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	a.chain = slices.Concat(a.own, parent.chain)
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	writeOrFail(t, name+".pem", a.chain)
	writeOrFail(t, name+".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	return a
}

// The case is that of strimzi-kafka-operator, issue 5466: a successor with a new key below the same root.
func TestClusterInit_ChangesToAnAuthorityThatEveryHostTrusts(t *testing.T) {
	enterHome(t)
	root := writeAuthority(t, "root", x509.Certificate{}, nil, nil)
	first := writeAuthority(t, "first", x509.Certificate{}, nil, root)
	next := writeAuthority(t, "next", x509.Certificate{}, nil, root)
	expectCommand(t, 0, "", "cluster init b1 b2 b3"+first.flags)
	old := verifiedKeystore(t, "b1").Leaf
	for _, host := range []string{"b3", "b1", "b2"} {
		expectCommand(t, cli.ExitError, host+"/ca.pem", "cluster init --renew"+next.flags)
		expectCommand(t, cli.ExitError, "Replace the authority", "cluster init --add b4"+next.flags)
		writeOrFail(t, hostDirs+host+"/ca.pem", slices.Concat(first.own, next.own))
	}
	if !verifiedKeystore(t, "b1").Leaf.Equal(old) {
		t.Error("a refused renewal has changed a certificate")
	}
	expectCommand(t, 0, "the authority changes", "cluster init --add b4"+next.flags)
	expectCommand(t, 0, "the authority changes", "cluster init --renew"+next.flags)
	if bytes.Equal(verifiedKeystore(t, "b1").Leaf.RawSubjectPublicKeyInfo, old.RawSubjectPublicKeyInfo) {
		t.Error("b1 has its old key, want a new one from a new authority")
	}
	for _, host := range []string{"b1", "b2", "b3", "b4"} {
		if err := verifiedKeystore(t, host).Leaf.CheckSignatureFrom(next.cert); err != nil {
			t.Errorf("%s: got %v, want a certificate from the new authority", host, err)
		}
		if got := readOrFail(t, hostDirs+host+"/ca.pem"); !bytes.Equal(got, slices.Concat(next.own, first.own)) {
			t.Errorf("%s: got the truststore\n%s\nwant both authorities, and not their root", host, got)
		}
		writeOrFail(t, hostDirs+host+"/ca.pem", next.own)
	}
	expectCommand(t, cli.ExitError, "do not trust it", "cluster init --renew"+first.flags)

	// Clients would reject an authority below another root, even if all hosts trust it.
	foreign := writeAuthority(t, "foreign", x509.Certificate{}, nil, nil)
	for _, host := range []string{"b1", "b2", "b3", "b4"} {
		writeOrFail(t, hostDirs+host+"/ca.pem", slices.Concat(next.own, foreign.own))
	}
	expectCommand(t, cli.ExitError, "admin/ca.pem", "cluster init --renew"+foreign.flags)
}

// The case is that of strimzi-kafka-operator, issue 5447: the certificate lacks an advertised host.
func TestChecksBeforeAStart_CompareTheCertificateWithTheAdvertisedHost(t *testing.T) {
	enterHome(t)
	expectCommand(t, 0, "", "cluster init b1 b2 b3 --log-dirs data --config-dir "+hostDirs+"b1")
	const file, want = hostDirs + "b1/server.properties", "advertises public1.example.com, for which clients would"
	editProperties(t, "b1", "SASL_SSL://b1:", "SASL_SSL://public1.example.com:")
	expectCommand(t, cli.ExitFinding, want, "config check --strict "+file)
	if _, got, _ := runCommand("doctor", "--config", file, "--output", "json"); !strings.Contains(got, want) {
		t.Errorf("doctor: got\n%s\nwant %q in it", got, want)
	}
	expectCommand(t, 0, "", "cluster init --renew")
	expectCommand(t, 0, "", "config check --strict "+file)
}

// The verdicts on keys, chains and names are those of OpenSSL 3.0.19 at security level 2, and of OpenJDK 17.0.15.
func TestClusterInit_SaysWhyClientsWouldRejectACertificate(t *testing.T) {
	enterHome(t)
	plain := x509.Certificate{}
	root := writeAuthority(t, "root", plain, nil, nil)
	alone := writeAuthority(t, "alone", plain, nil, root)
	writeOrFail(t, "alone.pem", alone.own)
	short, _ := rsa.GenerateKey(rand.Reader, 1024)
	p224, _ := ecdsa.GenerateKey(elliptic.P224(), rand.Reader)
	below := func(name string, issuer x509.Certificate) string {
		return writeAuthority(t, name, plain, nil, writeAuthority(t, name+"-root", issuer, nil, nil)).flags
	}
	for i, c := range []struct {
		code       int
		args, want string
	}{
		{0, "b1" + alone.flags, `append its issuer "CN=root"`},
		{0, "b1" + writeAuthority(t, "short", plain, short, nil).flags, "has 1024 bits"},
		{0, "b1" + writeAuthority(t, "p224", plain, p224, nil).flags, "Java clients reject the curve"},
		{0, "my_b1", "Java clients cannot verify node 1 as my_b1"},
		{0, "a-.b", "Java clients cannot verify node 1 as a-.b"},
		{2, "b1" + below("limited", x509.Certificate{PermittedDNSDomains: []string{"example.com"}}), "be rejected"},
		{1, "b1" + below("expired", x509.Certificate{NotAfter: time.Now().Add(-time.Hour)}), "has expired"},
	} {
		expectCommand(t, c.code, c.want, fmt.Sprintf("cluster init --dir d%d %s", i, c.args))
	}
	if got := len(certs.ParsePEM(readOrFail(t, "d0/hosts/b1/broker.pem"))); got != 2 {
		t.Errorf("got %d certificate(s) in a keystore, want the intermediate too, for clients that trust its root", got)
	}
	got := expectCommand(t, 0, "", "cluster init b1 1b.2c 10.0.0.1"+below("good", plain))
	if strings.Contains(got, "warning") {
		t.Errorf("got\n%s\nwant no warning", got)
	}
}
