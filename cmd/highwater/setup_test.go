package main

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"go/format"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
)

// enterHome gives the test an empty working directory, and a user without profiles.
func enterHome(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv(cli.ProfileEnv, "")
}

// expectCommand runs a command line, and returns its standard output.
func expectCommand(t *testing.T, wantCode int, want, line string) string {
	t.Helper()
	code, stdout, stderr := runCommand(strings.Fields(line)...)
	if code != wantCode || !strings.Contains(stdout+stderr, want) {
		t.Fatalf("%s: got exit %d and\n%s%s\nwant exit %d and %q", line, code, stdout, stderr, wantCode, want)
	}
	return stdout
}

func readOrFail(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func writeOrFail(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// verifiedKeystore returns the keystore of host, which the administrator's truststore must accept.
func verifiedKeystore(t *testing.T, host string) tls.Certificate {
	t.Helper()
	text := readOrFail(t, "highwater-cluster/hosts/"+host+"/broker.pem")
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(readOrFail(t, "highwater-cluster/admin/ca.pem"))
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{DNSName: host, Roots: roots}); err != nil {
		t.Fatalf("%s: %v", host, err)
	}
	return pair
}

func TestClusterInit_KeepsKeysSecretAndNeverReplacesThem(t *testing.T) {
	enterHome(t)
	out := expectCommand(t, 0, "broker,voter", "cluster init b1@a b2@a,b3@b 10.0.0.4@c --days 30")
	if strings.Contains(out, "warning") {
		t.Errorf("got %s\nwant no warning for voters in three racks", out)
	}
	authorityKey := readOrFail(t, "highwater-cluster/admin/ca.key")
	old := verifiedKeystore(t, "10.0.0.4")

	expectCommand(t, cli.ExitError, "never overwritten", "cluster init b1 b2 b3")
	expectCommand(t, cli.ExitError, "never overwritten", "cluster init --add b5@a B2@a")
	expectCommand(t, 0, "5     retired", "cluster init --add retired@b")
	if err := os.RemoveAll("highwater-cluster/hosts/retired"); err != nil {
		t.Fatal(err)
	}
	expectCommand(t, 0, "6     b5", "cluster init --add b5@b")
	expectCommand(t, 0, "need no restart", "cluster init --renew")
	expectCommand(t, 0, "the authority is renewed too", "cluster init --renew --days 3650")

	renewed := verifiedKeystore(t, "10.0.0.4")
	if !bytes.Equal(old.Leaf.RawSubjectPublicKeyInfo, renewed.Leaf.RawSubjectPublicKeyInfo) ||
		!renewed.Leaf.NotAfter.After(old.Leaf.NotAfter) {
		t.Errorf("got a certificate until %s, want a longer one for the same key", renewed.Leaf.NotAfter)
	}
	verifiedKeystore(t, "b5")
	added := string(readOrFail(t, "highwater-cluster/hosts/b5/server.properties"))
	for _, want := range []string{"SASL_SSL://b5:9092", "=1@b1:9093,3@b3:9093,4@10.0.0.4:9093", "broker.rack=b\n"} {
		if !strings.Contains(added, want) {
			t.Errorf("got the configuration\n%s\nwant %q in it", added, want)
		}
	}
	err := filepath.WalkDir("highwater-cluster", func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has the mode %s, want it closed to other users", path, info.Mode())
		}
		if !e.IsDir() && bytes.Contains(readOrFail(t, path), authorityKey) != strings.HasSuffix(path, "admin/ca.key") {
			t.Errorf("%s: want the authority's first key in admin/ca.key, and nowhere else", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestClusterInit_WarnsAndRefuses(t *testing.T) {
	enterHome(t)
	writeOrFail(t, "c.yaml", []byte("brokers: [{id: 7, disks: 2}, {id: 8}, {id: 9}]\ncontrollers: 3\n"+
		"configs: {default.replication.factor: 2}\n"))
	for i, c := range []struct {
		code       int
		args, want string
	}{
		{0, "b1", "warning: the quorum has 1 voter"},
		{0, "b1 b2", "warning: with 2 broker(s)"},
		{0, "b1@a b2@a b3@b", "warning: rack a has 2 of 3 voters"},
		{0, "b1@a b2 b3", "warning: 2 of 3 hosts have no rack"},
		{0, "--cluster c.yaml n{id} --log-dirs /a,/b", "n7"},
		{2, "--cluster c.yaml n{id}", "node 7 has 2 disks"},
		{2, "--cluster c.yaml b1 b2 --log-dirs /a,/b", "6 nodes, but 2 hosts"},
		{2, "b1:9092", "without a port"},
		{0, "localhost b2 b3", "warning: 1 of 3 hosts are named by a loopback address"},
		{2, "1@b1 2@b2", "without a node ID"},
		{2, "10.0.0.256", "no host name"},
		{2, "../b1", "no host name"},
		{2, "0.0.0.0", "cannot dial"},
		{2, "b1 B1", "named twice"},
		{2, "b1 b2 b3 --port 9093", "would be invalid"},
		{2, "--renew", "has no hosts"},
		{2, "--add b4 --port 1", "only to a new cluster"},
		{2, "b1 --ca-cert c.yaml --ca-key c.yaml", "no authority"},
	} {
		dir := fmt.Sprint("d", i)
		expectCommand(t, c.code, c.want, "cluster init --dir "+dir+" "+c.args)
		if left, _ := filepath.Glob("*" + dir + "*"); c.code != 0 && len(left) > 0 {
			t.Errorf("%s: got %v, want no file after an error", c.args, left)
		}
	}
	for host, want := range map[string]string{
		"n7": "log.dirs=/a,/b\n", "n8": "default.replication.factor=2\n", "n1": "process.roles=controller\n",
	} {
		if got := string(readOrFail(t, "d4/hosts/"+host+"/server.properties")); !strings.Contains(got, want) {
			t.Errorf("%s: got\n%s\nwant %q in it", host, got, want)
		}
	}
}

func TestClusterInit_UsesTheUsersAuthority(t *testing.T) {
	enterHome(t)
	for _, name := range []string{"own", "other"} {
		ca, _ := certs.NewAuthority(time.Now().Add(48 * time.Hour))
		key, _ := ca.KeyPEM()
		writeOrFail(t, name+".pem", ca.PEM())
		writeOrFail(t, name+".key", key)
	}
	expectCommand(t, 0, "expire early", "cluster init b1 b2 b3 --ca-cert own.pem --ca-key own.key")
	if _, err := os.Stat("highwater-cluster/admin/ca.key"); err == nil {
		t.Error("the key of the user's authority was copied")
	}
	expectCommand(t, cli.ExitUsage, "--ca-cert and --ca-key", "cluster init --renew")
	for _, action := range []string{"--renew", "--add b4"} {
		expectCommand(t, cli.ExitError, "is not from", "cluster init --ca-cert other.pem --ca-key other.key "+action)
		expectCommand(t, 0, "", "cluster init --ca-cert own.pem --ca-key own.key "+action)
	}
	verifiedKeystore(t, "b4")
}

func TestClusterInit_RefusesAnAuthorityWhoseCertificatesWouldBeRejected(t *testing.T) {
	enterHome(t)
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	writeOrFail(t, "ca.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	for _, ca := range []*x509.Certificate{
		{PermittedDNSDomains: []string{"example.com"}},
		{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}},
		{NotBefore: time.Now().Add(time.Hour)},
	} {
		ca.Subject.CommonName, ca.NotAfter = "restricted", time.Now().AddDate(2, 0, 0)
		ca.IsCA, ca.BasicConstraintsValid = true, true
		der, err := x509.CreateCertificate(rand.Reader, ca, ca, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		writeOrFail(t, "ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
		expectCommand(t, cli.ExitUsage, "would be rejected", "cluster init b1 b2 b3 --ca-cert ca.pem --ca-key ca.key")
	}
}

func TestClusterInit_FillsAnEmptyDirectoryInPlace(t *testing.T) {
	enterHome(t)
	expectCommand(t, cli.ExitUsage, "would be invalid", "cluster init b1 b2 b3 --dir . --port 9093")
	expectCommand(t, 0, "", "cluster init b1 b2 b3 --dir .")
	if got, _ := filepath.Glob("*"); !slices.Equal(got, []string{"admin", "hosts"}) {
		t.Errorf("got %v in the working directory, want admin and hosts", got)
	}
}

func TestClusterInit_KeepsTheOperatorsEdits(t *testing.T) {
	enterHome(t)
	const hosts = "highwater-cluster/hosts/"
	expectCommand(t, 0, "", "cluster init b1 b2 b3 --config-dir /opt/hw --log-dirs /data")
	other, _ := certs.NewAuthority(time.Now().Add(time.Hour))
	for _, path := range []string{hosts + "b3/ca.pem", "highwater-cluster/admin/ca.pem"} {
		writeOrFail(t, path, append(readOrFail(t, path), other.PEM()...))
	}
	properties := readOrFail(t, hosts+"b3/server.properties")
	properties = bytes.Replace(properties, []byte("SASL_SSL://:"), []byte("SASL_SSL://10.0.0.3:"), 1)
	writeOrFail(t, hosts+"b3/server.properties", bytes.Replace(properties, []byte("127.0.0.1:"), []byte("b3:"), 1))

	out := expectCommand(t, 0, "warning: b4 has SASL_SSL://10.0.0.3:9092 of b3 in listeners", "cluster init --add b4")
	out += string(readOrFail(t, hosts+"b4/server.properties"))
	for _, want := range []string{"root@b4:/opt/hw/", "install -d -o highwater /data", "http.listener=b4:9644"} {
		if !strings.Contains(out, want) {
			t.Errorf("got\n%s\nwant %q in it", out, want)
		}
	}
	expectCommand(t, 0, "root@b1:/opt/hw/", "cluster init --renew --days 3650")
	for path, want := range map[string]int{"b1": 1, "b3": 2, "b4": 2, "../admin": 2} {
		if got := len(certs.ParsePEM(readOrFail(t, hosts+path+"/ca.pem"))); got != want {
			t.Errorf("%s trusts %d authorities, want %d", path, got, want)
		}
	}
}

func TestClusterInit_ReportsADamagedDirectory(t *testing.T) {
	enterHome(t)
	const hosts = "highwater-cluster/hosts/"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	expectCommand(t, 0, "", "cluster init b1 b2 b3")
	must(os.Rename(hosts+"b2", "b2"))
	expectCommand(t, cli.ExitPartial, "2@b2:9093 was not renewed", "cluster init --renew")
	must(os.Symlink("../../b2", hosts+"b2"))
	expectCommand(t, 0, "hosts/b2", "cluster init --renew")

	must(os.CopyFS(hosts+"b3.old", os.DirFS(hosts+"b3")))
	expectCommand(t, cli.ExitError, "are both node 3", "cluster init --add b4")
	must(os.RemoveAll(hosts + "b3.old"))
	writeOrFail(t, "highwater-cluster/admin/admin.password", nil)
	expectCommand(t, cli.ExitError, "Restore it from", "cluster init --add b4")
	writeOrFail(t, hosts+"b1/broker.pem", nil)
	expectCommand(t, cli.ExitError, "Restore the file from b1", "cluster init --renew")
}

// The profile lacks a password, so a command that applies it fails before it connects.
func TestProfiles_ApplyOnlyToTheirOwnAddresses(t *testing.T) {
	enterHome(t)
	const list, applied, skipped = "topic list --timeout 1s", "needs sasl.username", `profile "a" was not used`
	expectCommand(t, 0, "", "profile create a --bootstrap 127.0.0.1:1 --set schema.registry.url=http://127.0.0.1:2")
	expectCommand(t, 1, "broker at 127.0.0.1:1", list+" -b LocalHost:1")
	path := filepath.Join(os.Getenv("XDG_CONFIG_HOME"), "highwater/profiles/a.properties")
	writeOrFail(t, path, append(readOrFail(t, path), "security.protocol=SASL_PLAINTEXT\n"...))
	expectCommand(t, cli.ExitUsage, applied, list+" -b localhost:1")
	expectCommand(t, cli.ExitUsage, applied, "schema list --registry http://localhost:2/")
	expectCommand(t, 1, skipped+", because 127.0.0.2:1 is not in its bootstrap.servers (127.0.0.1:1). If that "+
		"address belongs to the same cluster, add --profile a", list+" -b 127.0.0.1:1,127.0.0.2:1")
	expectCommand(t, 1, skipped, "schema list --registry http://127.0.0.1:3")
	expectCommand(t, cli.ExitUsage, "does not list the schema registry", "consume t --registry http://127.0.0.1:3")

	writeOrFail(t, path, []byte("bootstrap.servers=127.0.0.1:1\nsecurity.protocol=SASL_PLAINTEXT\n"))
	expectCommand(t, cli.ExitUsage, "does not list the schema registry", "schema list")
	t.Setenv("HIGHWATER_CLIENT_REGISTRY", "http://127.0.0.1:3")
	expectCommand(t, 1, skipped, "schema list")
	expectCommand(t, cli.ExitUsage, "does not list the schema registry", "consume t --decode")
	t.Setenv("HIGHWATER_CLIENT_BOOTSTRAP_SERVERS", "127.0.0.1:3")
	expectCommand(t, 1, skipped, list)
	expectCommand(t, 1, "cluster: from the environment", "topic delete t --timeout 1s --profile none")
	expectCommand(t, cli.ExitUsage, applied, list+" -b 127.0.0.1:1")
	expectCommand(t, cli.ExitUsage, applied, list+" --profile a")
}

const brokersEnv = "HIGHWATER_CLIENT_BOOTSTRAP_SERVERS"

func TestProfiles_AVariableNeverRedirectsADeletion(t *testing.T) {
	prod, test := startServer(t).Address, startServer(t).Address
	enterHome(t)
	expectCommand(t, 0, "", "profile create prod --bootstrap "+prod)
	expectCommand(t, 0, "", "profile create test --bootstrap "+test)
	writeOrFail(t, "test.properties", []byte("bootstrap.servers="+test+"\n"))
	expectCommand(t, 0, "", "topic create orders --profile prod")
	t.Setenv(brokersEnv, prod)

	const purge = "topic delete orders --purge"
	for flag, name := range map[string]string{"--profile": "test", "--command-config": "test.properties"} {
		expectCommand(t, 0, "", "topic create orders -b "+test)
		expectCommand(t, 0, "cluster: "+name+" ("+test+")", purge+" "+flag+" "+name)
		expectCommand(t, 1, "does not exist", "topic describe orders -b "+test)
		expectCommand(t, 0, "$"+brokersEnv+" is ignored", "topic list "+flag+" "+name)
		expectCommand(t, 0, "$"+brokersEnv+" is ignored", "topic list -b "+test)
	}
	for variable, name := range map[string]string{cli.ProfileEnv: "test", cli.ConfigEnv: "test.properties"} {
		t.Setenv(variable, name)
		expectCommand(t, cli.ExitUsage, "unset one of them", purge)
		t.Setenv(variable, "")
	}
	for _, line := range []string{"profile use test", "profile list", "topic list"} {
		expectCommand(t, 0, "$"+brokersEnv, line)
	}
	expectCommand(t, cli.ExitUsage, "name different clusters", purge)
	expectCommand(t, 0, "cluster: from the environment ("+prod+")", purge+" --dry-run --profile none")
	for _, flag := range []string{" --profile=", " --command-config="} {
		expectCommand(t, cli.ExitUsage, "is empty", purge+flag)
	}

	// A file without brokers leaves them to the variable, so its name says nothing about the cluster.
	writeOrFail(t, "empty.properties", nil)
	expectCommand(t, 0, "cluster: from the environment ("+prod+")",
		purge+" --dry-run --command-config empty.properties")
	expectCommand(t, 0, "", "topic describe orders -b "+prod)

	t.Setenv(brokersEnv, "")
	expectCommand(t, 1, "cluster: test ("+test+")", purge)
}

func TestProfiles_OutrankVariablesIfAFlagNamesThem(t *testing.T) {
	enterHome(t)
	writeOrFail(t, "a.properties", []byte("bootstrap.servers=127.0.0.1:1\nsecurity.protocol=SASL_PLAINTEXT\n"+
		`sasl.jaas.config=Module required username="alice" password="own";`+"\n"))
	expectCommand(t, 0, "", "profile create a --from a.properties")
	expectCommand(t, 0, "", "profile create plain --bootstrap 127.0.0.1:2")
	t.Setenv("HIGHWATER_CLIENT_SECURITY_PROTOCOL", "SASL_SSL")
	t.Setenv("HIGHWATER_CLIENT_SASL_USERNAME", "bob")
	t.Setenv("HIGHWATER_CLIENT_SASL_PASSWORD", "other")
	const show = "profile print librdkafka"
	for _, name := range []string{"a", "plain"} {
		got := expectCommand(t, 0, "$HIGHWATER_CLIENT_SASL_PASSWORD is ignored", show+" --profile "+name)
		if strings.Contains(got, "bob") || strings.Contains(got, "other") || strings.Contains(got, "SASL_SSL") {
			t.Errorf("--profile %s: got\n%s\nwant nothing from the variables", name, got)
		}
	}
	expectCommand(t, 0, "sasl.username=bob", show)
	expectCommand(t, 0, "$HIGHWATER_CLIENT_SASL_USERNAME overrides sasl.username of the profile a", show)
	expectCommand(t, 0, "$HIGHWATER_CLIENT_SASL_PASSWORD takes precedence", "profile list")

	// A variable may supply the password that a file leaves out.
	writeOrFail(t, filepath.Join(os.Getenv("XDG_CONFIG_HOME"), "highwater/profiles/b.properties"),
		[]byte("bootstrap.servers=127.0.0.1:1\nsecurity.protocol=SASL_PLAINTEXT\nsasl.username=bob\n"))
	expectCommand(t, 0, "sasl.password=other", show+" --profile b")
}

func TestProfiles_SendNothingToAddressesFromElsewhere(t *testing.T) {
	enterHome(t)
	writeOrFail(t, "password", []byte("secret"))
	expectCommand(t, 0, "", "profile create plain --bootstrap 127.0.0.1:1")
	expectCommand(t, 0, "", "profile create a --like plain --user alice --password-file password "+
		"--set security.protocol=SASL_PLAINTEXT")
	const remove, refused = "schema delete s --timeout 1s --profile ", "does not say where its schema registry is"
	expectCommand(t, cli.ExitUsage, refused, remove+"a")
	for _, variable := range []string{"HIGHWATER_CLIENT_REGISTRY", "HIGHWATER_CLIENT_SCHEMA_REGISTRY_URL"} {
		t.Setenv(variable, "http://127.0.0.1:3")
		expectCommand(t, cli.ExitUsage, refused, remove+"plain")
		t.Setenv(variable, "")
	}
	t.Setenv(cli.ProfileEnv, "a")
	expectCommand(t, 1, `warning: The profile "a" was not used`, "topic list --timeout 1s -b 127.0.0.1:3")
}

func TestProfiles_MustNameACluster(t *testing.T) {
	enterHome(t)
	expectCommand(t, 0, "", "profile create a --bootstrap 127.0.0.1:1")
	path := filepath.Join(os.Getenv("XDG_CONFIG_HOME"), "highwater/profiles/a.properties")
	writeOrFail(t, path, []byte("bootstrap.server=127.0.0.1:1\n"))
	for _, line := range []string{"topic list --timeout 1s", "profile print java"} {
		expectCommand(t, cli.ExitUsage, "is missing, so the profile names no cluster\nCorrect "+path, line)
	}
	expectCommand(t, cli.ExitPartial, "bootstrap.servers is missing", "profile list")
}

func TestProfiles_SelectTheCluster(t *testing.T) {
	enterHome(t)
	const list = "topic list --timeout 1s"
	expectCommand(t, 0, "commands now use a", "profile create a --bootstrap 127.0.0.1:1")
	expectCommand(t, 0, "", "profile create b --bootstrap 127.0.0.1:2")
	writeOrFail(t, "c.properties", []byte("bootstrap.servers=127.0.0.1:3\nlinger.ms=5\n"))
	expectCommand(t, 1, "broker at 127.0.0.1:1", list)
	expectCommand(t, 1, "broker at 127.0.0.1:2", list+" --profile b")
	expectCommand(t, 1, "broker at 127.0.0.1:3", list+" --command-config c.properties")
	expectCommand(t, 1, "broker at 127.0.0.1:4", list+" --profile b -b 127.0.0.1:4")
	for _, line := range []string{"topic delete t", "verify", "bench produce"} {
		expectCommand(t, 1, "cluster: a (127.0.0.1:1)", line+" --timeout 1s")
	}

	path := filepath.Join(os.Getenv("XDG_CONFIG_HOME"), "highwater/profiles/a.properties")
	writeOrFail(t, path, []byte("bootstrap.servers=127.0.0.1:1\nsecurity.protocol=SASL_SSL\n"))
	expectCommand(t, cli.ExitUsage, "needs sasl.username and sasl.password\nCorrect "+path, list)
	expectCommand(t, cli.ExitUsage, path, list+" -b 127.0.0.1:1")
	expectCommand(t, 1, "broker at 127.0.0.1:4", list+" -b 127.0.0.1:4") // Another cluster gets no settings from it.
	expectCommand(t, cli.ExitUsage, `the profile "c" does not exist`, list+" --profile c")
	expectCommand(t, cli.ExitUsage, "cannot name a profile", "profile create ../c --bootstrap h:1")
	expectCommand(t, 1, "already exists", "profile create a --bootstrap h:1")

	expectCommand(t, 0, "", "profile create near --like b --set schema.registry.url=http://127.0.0.1:5")
	expectCommand(t, 1, "cluster: near (http://127.0.0.1:5)", "schema delete s --profile near --timeout 1s")
	expectCommand(t, 0, "", "profile create far --like near --bootstrap far.invalid:9092 --use")
	expectCommand(t, cli.ExitUsage, "schema.registry.url", "schema list")
	expectCommand(t, 0, "*        far", "profile list")
	expectCommand(t, 0, "", "profile delete far")
	expectCommand(t, cli.ExitUsage, "no profile is current", "profile print java")
}

func TestProfiles_PrintSettingsThatReadBack(t *testing.T) {
	enterHome(t)
	const password = `a "b" \c; d`
	writeOrFail(t, "password", []byte(password))
	expectCommand(t, 0, "", "cluster init b1 b2 b3")
	expectCommand(t, 0, "", "profile create prod --from highwater-cluster/admin/client.properties")
	expectCommand(t, 0, "", "profile create shop --like prod --user shop --password-file password --use")
	writeOrFail(t, "java.properties", []byte(expectCommand(t, 0, "ScramLoginModule", "profile print java")))
	expectCommand(t, 0, "", "profile create copy --from java.properties --use")
	expectCommand(t, 0, "\nsasl.password="+password+"\n", "profile print librdkafka")
	source := expectCommand(t, 0, fmt.Sprintf("Pass: %q", password), "profile print franz-go")
	if formatted, err := format.Source([]byte(source)); err != nil || string(formatted) != source {
		t.Errorf("got %v and\n%s\nwant formatted Go", err, source)
	}
}

// Three brokers start from the files as they are, apart from what lets them share a host.
func TestClusterInit_StartsAClusterAndRenewsItUnderLoad(t *testing.T) {
	testsize.Require(t, testsize.CI, "starts a secured cluster")
	enterHome(t)
	hosts, port := []string{"127.0.0.2", "127.0.0.3", "127.0.0.4"}, freePorts(t, 3)
	expectCommand(t, 0, "", fmt.Sprintf("cluster init %s --config-dir . --log-dirs data --port %d "+
		"--controller-port %d --https-port %d --days 30", strings.Join(hosts, ","), port, port+1, port+2))
	binary, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, host := range hosts {
		ctx, stop := context.WithCancel(context.Background())
		broker := exec.CommandContext(ctx, binary, "serve", "--config", "server.properties", "--shards", "1")
		broker.Dir = filepath.Join("highwater-cluster", "hosts", host)
		broker.Env = append(os.Environ(),
			fmt.Sprintf("%s=SASL_SSL://%s:%d,CONTROLLER://%[2]s:%[4]d",
				config.EnvName("listeners"), host, port, port+1),
			fmt.Sprintf("%s=https://%s:%d", config.EnvName("http.listener"), host, port+2))
		var log bytes.Buffer
		broker.Stderr = &log
		if err := broker.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			stop()
			_ = broker.Wait() // It reports the kill.
			if t.Failed() {
				t.Logf("%s:\n%s", host, &log)
			}
		})
	}
	expectCommand(t, 0, "", "profile create prod --from highwater-cluster/admin/client.properties")
	expectCommand(t, 0, "", "cluster status --wait 2m")
	expectCommand(t, 0, "", "schema list")
	if _, stdout, _ := runCommand("doctor", "--data", t.TempDir()); !strings.Contains(stdout, "prod reaches its") {
		t.Errorf("doctor: got\n%s\nwant a check of the profile", stdout)
	}
	expectCommand(t, 1, "", "topic list --profile none --timeout 2s -b "+fmt.Sprint(hosts[0], ":", port))

	// The load runs from that line on, and cannot end before the hook returns.
	output := &hookWriter{text: "inject faults now", hook: func() {
		old := servedCertificate(t, fmt.Sprint(hosts[0], ":", port))
		expectCommand(t, 0, "", "cluster init --renew")
		for _, host := range hosts {
			renewed := verifiedKeystore(t, host).Leaf
			if !renewed.NotAfter.After(old.NotAfter) {
				t.Errorf("%s has a certificate until %s, want a later date than before", host, renewed.NotAfter)
			}
			for listener := range 3 { // for clients, for other brokers and for HTTPS
				awaitCertificate(t, fmt.Sprint(host, ":", port+listener), renewed)
			}
		}
		expectCommand(t, 0, "", "cluster status --wait 1m")
		expectCommand(t, 0, "", "schema list")
	}}
	verify := newRoot()
	verify.SetArgs([]string{"verify", "--duration", "4s"})
	verify.SetOut(output)
	verify.SetErr(output)
	err = verify.ExecuteContext(t.Context())
	text := output.all.String()
	if err != nil || !strings.Contains(text, output.text) || !strings.Contains(text, "pass:") {
		t.Fatalf("verify: got %v and\n%s\nwant a pass", err, text)
	}
	t.Log(text)

	// A broker that clients cannot verify still runs, and would not return from a restart.
	expectCommand(t, 0, "safe to restart", "cluster status --restart 2 --wait 1m")
	other, _ := certs.NewAuthority(time.Now().Add(time.Hour))
	keystore, _ := other.IssueFor("b", 2, hosts[1:2], time.Now().Add(time.Hour))
	pair, _ := tls.X509KeyPair(keystore, keystore)
	if err := cli.ReplaceFile("highwater-cluster/hosts/"+hosts[1]+"/broker.pem", keystore); err != nil {
		t.Fatal(err)
	}
	awaitCertificate(t, fmt.Sprint(hosts[1], ":", port), pair.Leaf)
	for range 10 { // Some runs fail sooner, because the client happens to ask that broker first.
		if code, stdout, _ := runCommand("cluster", "status", "--restart", "2", "--timeout", "2s"); code == 0 {
			t.Fatalf("got %q for a broker with a foreign certificate, want a refusal", stdout)
		}
	}
}

// hookWriter records output, and calls hook in each write that contains text.
type hookWriter struct {
	all  strings.Builder
	text string
	hook func()
}

func (w *hookWriter) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(w.text)) {
		w.hook()
	}
	return w.all.Write(p)
}

func awaitCertificate(t *testing.T, address string, want *x509.Certificate) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !servedCertificate(t, address).Equal(want); {
		if time.Now().After(deadline) {
			t.Fatalf("%s still serves its old certificate", address)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func servedCertificate(t *testing.T, address string) *x509.Certificate {
	t.Helper()
	conn, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true}) // The caller compares it.
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0]
}

// Dedicated controllers cannot know how many brokers are still to register. Without the key, a topic that is created
// while the first broker runs alone gets one replica.
func TestClusterInit_SetsReplicationFactorForDedicatedControllers(t *testing.T) {
	enterHome(t)
	for i, c := range []struct{ file, want string }{
		{"brokers: 4\ncontrollers: 3\n", "3"},
		{"brokers: 4\ncontrollers: 3\nconfigs: {default.replication.factor: 2}\n", "2"},
		{"brokers: 2\ncontrollers: 3\n", ""},
		{"brokers: 4\n", ""},
	} {
		writeOrFail(t, "c.yaml", []byte(c.file))
		expectCommand(t, 0, "", fmt.Sprintf("cluster init --cluster c.yaml n{id} --dir d%d", i))
		files, err := filepath.Glob(fmt.Sprintf("d%d/hosts/*/server.properties", i))
		if err != nil || len(files) == 0 {
			t.Fatalf("got the files %v and the error %v, want a file for each host", files, err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			_, rest, _ := strings.Cut(string(text), "\ndefault.replication.factor=")
			if got, _, _ := strings.Cut(rest, "\n"); got != c.want {
				t.Errorf("%q: got the factor %q in %s, want %q", c.file, got, file, c.want)
			}
		}
	}
}
