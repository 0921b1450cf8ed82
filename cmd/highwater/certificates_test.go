package main

import (
	"os"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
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
