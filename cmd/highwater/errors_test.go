package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/load"
)

// clientArguments has the arguments of each command that contacts a cluster and needs any. A command runs once for
// each entry. DIR stands for a temporary directory.
var clientArguments = map[string][]string{
	"acl add":                   {"--user bob --operation read --topic t"},
	"acl delete":                {"--user bob"},
	"apply":                     {"DIR/cluster.yaml"},
	"backup create":             {"--to file://DIR/backups --retry-for 1s"},
	"backup restore":            {"t --from file://DIR/backups --as restored --retry-for 1s"},
	"bench consume":             {benchArguments + " --fill 10kB"},
	"bench e2e":                 {benchArguments},
	"bench everyday":            {benchArguments + " --groups 1 --partitions 1"},
	"bench produce":             {benchArguments},
	"canary":                    {"--for 1ms --http off"},
	"cluster add-voter":         {"7"},
	"cluster clients":           {"--window 100ms"},
	"cluster config set":        {"logging.level=info", "logging.level=info --broker 1 --dry-run"},
	"cluster config unset":      {"logging.level"},
	"cluster drain":             {"1"},
	"cluster elect":             {"t"},
	"cluster reassign":          {"t:0=1", "--list"},
	"cluster remove-voter":      {"7"},
	"cluster unregister-broker": {"7"},
	"consume":                   {"t", "t --group reader --from start -n 1"},
	"debug bundle":              {"DIR/bundle.tar.gz --cpu-profile 0"},
	"dlq list":                  {"t"},
	"dlq redrive":               {"t"},
	"group config":              {"g", "g share.auto.offset.reset=earliest"},
	"group delete":              {"doomed"},
	"group describe":            {"g"},
	"group reset":               {"g --to start --topic t"},
	"group skip":                {"g t:0"},
	"mirror alter":              {"m --max-rate 1MB"},
	"mirror create":             {"m --source 127.0.0.1:1 --topics x"},
	"mirror delete":             {"absent"},
	"mirror failback":           {"back --source 127.0.0.1:1 --topics x --dry-run --timeout 1s"},
	"mirror pause":              {"absent"},
	"mirror promote":            {"absent"},
	"mirror resume":             {"absent"},
	"mirror status":             {"m"},
	"produce":                   {"t", "created", "t --partition 0"},
	"quota delete":              {"--user bob producer_byte_rate"},
	"quota set":                 {"--user bob producer_byte_rate=1MB"},
	"schema check":              {"t-value DIR/schema.avsc"},
	"schema compatibility":      {"t-value"},
	"schema delete":             {"t-value"},
	"schema get":                {"t-value"},
	"schema list":               {"t-value"},
	"schema register":           {"t-value DIR/schema.avsc"},
	"tier restore":              {"--from file://DIR/backups"},
	"tier status":               {"t"},
	"tier verify":               {"t"},
	"topic alter":               {"t --partitions 2", "t --config retention.ms=-1"},
	"topic create":              {"new"},
	"topic delete":              {"doomed"},
	"topic delete-records":      {"doomed-records --before end"},
	"topic describe":            {"t"},
	"topic hot":                 {"t --window 10ms"},
	"topic purge":               {"trashed"},
	"topic undelete":            {"doomed"},
	"txn abort":                 {"x"},
	"txn describe":              {"x", "--topic t"},
	"user delete":               {"bob"},
	"user set":                  {"bob --generate"},
	"verify":                    {"--duration 1ms --dir DIR --request-timeout 1s"},
}

const benchArguments = "--data DIR --topic bench --keep --duration 50ms --warmup 0 --limits-for 0 --rate 1MB"

// clientLine is a command line without the flags that select a cluster.
type clientLine struct {
	text     string
	registry bool // it uses the HTTP listener
}

// clientLines returns a line for every command that contacts a cluster.
func clientLines(dir string) (lines []clientLine) {
	for todo := []*cobra.Command{newRoot()}; len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		cmd := todo[0]
		if cmd.Flags().Lookup("command-config") == nil {
			continue
		}
		name := strings.TrimPrefix(cmd.CommandPath(), "highwater ")
		variants := clientArguments[name]
		if variants == nil {
			variants = []string{""}
		}
		for _, arguments := range variants {
			text := strings.TrimSpace(name + " " + strings.ReplaceAll(arguments, "DIR", dir))
			lines = append(lines, clientLine{text, cmd.Flags().Lookup("bootstrap-server") == nil})
		}
	}
	return lines
}

// libraryText matches the wording of franz-go and of package context.
var libraryText = regexp.MustCompile(`shard error|unable to|is (TLS|SASL) mis|broker closed the connection imm|` +
	`response size|context (deadline|canceled)|client closed|first record does not|broker replied`)

// securedBroker is a broker that enforces ACLs, with the super user admin and the user alice.
type securedBroker struct {
	t               *testing.T
	dir             string
	sasl, tls, http string // addresses
}

func startSecuredBroker(t *testing.T) *securedBroker {
	port, expires := freePorts(t, 3), time.Now().Add(time.Hour)
	address := func(i int) string { return fmt.Sprint("127.0.0.1:", port+i) }
	b := &securedBroker{t: t, dir: t.TempDir(), sasl: address(0), tls: address(1), http: address(2)}
	ca, _ := certs.NewAuthority(expires)
	keystore, _ := ca.Issue("broker", 1, expires)
	login := "security.protocol=SASL_PLAINTEXT\nsasl.password=secret\nsasl.username="
	for name, text := range map[string]string{
		"keystore": string(keystore), "ca": string(ca.PEM()), "password": "secret", "schema.avsc": `"string"`,
		"cluster.yaml": "{topics: {applied: {}}, acls: [], quotas: []}",
		"admin":        login + "admin", "alice": login + "alice", "stranger": login + "stranger", "plaintext": "",
		"tls": "security.protocol=SSL\nssl.truststore.location=DIR/ca", "distrustful": "security.protocol=SSL",
		"server": fmt.Sprintf("listeners=SASL_PLAINTEXT://%s,SSL://%s\nhttp.listener=%s\n", b.sasl, b.tls, b.http) +
			"ssl.keystore.location=DIR/keystore\nsasl.bootstrap.password.file=DIR/password\nlog.dirs=DIR/data\n" +
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:admin",
	} {
		text = strings.ReplaceAll(text, "DIR", b.dir)
		if err := os.WriteFile(filepath.Join(b.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	binary, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	s, err := load.StartServer(t.Context(), serverTimeout, binary, "serve", "--config", b.dir+"/server")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Stop(serverTimeout) })

	_ = os.Mkdir(b.dir+"/backups", 0o700) // the backup below fails without it
	for _, line := range []string{
		"user set alice --password-file " + b.dir + "/password", "produce t", "produce doomed", "produce trashed",
		"produce doomed-records", "topic delete trashed", "group reset g --to end --topic t",
		"group reset doomed --to end --topic t", "backup create --to file://" + b.dir + "/backups",
	} {
		b.administer(line)
	}
	return b
}

// run runs a line against an address, with one of the files of startSecuredBroker. It fails the test if the output has
// text from the client library.
func (b *securedBroker) run(line clientLine, address, file string) (code int, output string) {
	b.t.Helper()
	flag := " --bootstrap-server "
	if line.registry {
		flag = " --registry http://"
	}
	out := &watchWriter{seen: make(chan struct{})}
	root := newRoot()
	root.SetArgs(strings.Fields(line.text + flag + address + " --command-config " + filepath.Join(b.dir, file)))
	root.SetIn(strings.NewReader("record\n"))
	root.SetOut(out)
	root.SetErr(out)
	code = cli.ReportError(out, root.ExecuteContext(b.t.Context()))
	output = out.text.String()

	leaked := libraryText.FindString(output)
	for n := range int16(200) {
		if e := kerr.TypedErrorForCode(n); e != nil && strings.Contains(output, e.Description) {
			leaked = e.Description
		}
	}
	if leaked != "" {
		b.t.Errorf("%s as %s: the output has the library's text %q:\n%s", line.text, file, leaked, output)
	}
	return code, output
}

func (b *securedBroker) administer(line string) {
	b.t.Helper()
	if code, output := b.run(clientLine{text: line}, b.sasl, "admin"); code != cli.ExitOK {
		b.t.Fatalf("%s: exit %d: %s", line, code, output)
	}
}

func TestEveryClientCommand_ExplainsItsFailure(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	for _, line := range clientLines(b.dir) {
		cases := []struct{ address, file, want string }{
			{"127.0.0.1:1", "plaintext", "cannot connect to a broker at 127.0.0.1:1"},
			{b.tls, "plaintext", "This client uses PLAINTEXT"},
			{b.sasl, "plaintext", "This client uses PLAINTEXT"},
			{b.sasl, "tls", "This client uses SSL"},
			{b.tls, "distrustful", "Check ssl.truststore.location"},
			{b.sasl, "stranger", "Check the credentials"},
		}
		if line.registry {
			cases = []struct{ address, file, want string }{
				{"127.0.0.1:1", "plaintext", "Set --registry"},
				{b.sasl, "plaintext", "Set --registry"},
				{b.http, "plaintext", "valid credentials"},
			}
		}
		for _, c := range testsize.Pick(cases[:2], cases, cases) {
			code, output := b.run(line, c.address, c.file)
			if code == cli.ExitOK || !strings.Contains(output, c.want) {
				t.Errorf("%s as %s: exit %d, want %q in:\n%s", line.text, c.file, code, c.want, output)
			}
			if strings.Count(output, "Name a running broker") > 1 {
				t.Errorf("%s as %s repeats its advice:\n%s", line.text, c.file, output)
			}
		}
	}
}

// needNoACL lists the command lines that show only what their user may see.
var needNoACL = regexp.MustCompile(`^(topic list|group list|txn list|cluster features)$`)

var grant = regexp.MustCompile("User:alice lacks [A-Z_]+ on [^`\n]+ `highwater (acl add --user alice [^`]+)`")

// Each command begins without ACLs, and gets those that it asks for until it is no longer denied.
func TestEveryClientCommand_NamesTheACLsThatItLacks(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs every command several times")
	t.Parallel()
	b := startSecuredBroker(t)
	for _, line := range clientLines(b.dir) {
		address, granted := b.sasl, map[string]bool{}
		if line.registry {
			address = b.http
		}
		for progress := true; progress; {
			_, output := b.run(line, address, "alice")
			if strings.HasPrefix(line.text, "bench") { // it insists on creating its topic
				b.run(clientLine{text: "topic delete bench --purge"}, b.sasl, "admin")
			}
			progress = false
			for _, match := range grant.FindAllStringSubmatch(output, -1) {
				progress = progress || !granted[match[1]]
				granted[match[1]] = true
				b.administer(strings.ReplaceAll(match[1], "'", ""))
			}
			denied := strings.Contains(output, "AUTHORIZATION_FAILED") || strings.Contains(output, " lacks ")
			if denied && !progress {
				t.Errorf("%s is still denied after %v:\n%s", line.text, cli.SortedKeys(granted), output)
			}
		}
		if len(granted) > 0 {
			b.administer("acl delete --user alice")
		} else if !needNoACL.MatchString(line.text) {
			t.Errorf("%s has asked for no ACL", line.text)
		}
	}
}

func TestRemedy_QuotesNamesForTheShell(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, startServer(t).Address}
	f.run(cli.ExitOK, "", "topic create t -p 1")
	cl := f.client(kgo.TransactionalID("Job$1"), kgo.DefaultProduceTopic("t"))
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), kgo.StringRecord("a")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	f.run(cli.ExitError, `highwater txn abort 'Job$1'`, "txn abort --topic t --partition 0 --start-offset 0")
}
