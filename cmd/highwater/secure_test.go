package main

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/certs"
)

func TestEveryClientCommand_TakesSecuritySettings(t *testing.T) {
	for todo := []*cobra.Command{newRoot()}; len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		if f := todo[0].Flags(); f.Lookup("bootstrap-server") != nil && f.Lookup("command-config") == nil {
			t.Errorf("%s lacks --command-config", todo[0].CommandPath())
		}
	}
}

func TestDevSecure_ServesOnlyItsUsers(t *testing.T) {
	testsize.Require(t, testsize.CI, "starts a second development cluster")
	port, data := strconv.Itoa(freePorts(t, 1)), t.TempDir()
	ctx, stop := context.WithCancel(t.Context())
	out, root := &watchWriter{want: "consume greetings", seen: make(chan struct{})}, newRoot()
	root.SetArgs([]string{"dev", "--secure", "--nodes", "1", "--data", data, "--port", port})
	root.SetOut(out)
	root.SetErr(out)
	ended := make(chan struct{})
	go func() { root.ExecuteContext(ctx); close(ended) }()
	defer func() { stop(); <-ended; t.Log(out.text.String()) }()
	select {
	case <-out.seen:
	case <-ended:
		t.Fatalf("exited early:\n%s", out.text.String())
	}
	run := func(wantCode int, want, command string) string {
		t.Helper()
		code, stdout, stderr := runCommand(append(strings.Fields(command), "-b", "127.0.0.1:"+port)...)
		if code != wantCode || !strings.Contains(stdout+stderr, want) {
			t.Fatalf("%s: exit %d, %s%s\nwant exit %d and %q", command, code, stdout, stderr, wantCode, want)
		}
		return strings.TrimSpace(stdout)
	}
	run(cli.ExitError, "--command-config", "topic list")
	run(cli.ExitOK, "admin", "user list --command-config "+filepath.Join(data, "security", "librdkafka.properties"))
	t.Setenv(cli.ConfigEnv, filepath.Join(data, "security", "client.properties"))
	run(cli.ExitOK, "", "bench produce --duration 100ms --warmup 0 --limits-for 0 --rate 1MB --data "+t.TempDir())
	run(cli.ExitOK, "pass:", "verify --duration 100ms --dir "+t.TempDir())
	password := run(cli.ExitOK, "", "user set alice --generate")
	run(cli.ExitOK, `"name": "alice"`, "user list --output json")
	login := func(user, password string) {
		t.Setenv("HIGHWATER_CLIENT_SASL_USERNAME", user)
		t.Setenv("HIGHWATER_CLIENT_SASL_PASSWORD", password)
	}
	login("alice", password)
	run(cli.ExitOK, "", "topic list")
	run(cli.ExitError, "User:alice lacks ALTER on the cluster", "acl add --user alice --operation all --cluster")
	login("", "") // the file's user
	run(cli.ExitOK, "PREFIXED", "acl add --user alice --operation create,describe-configs --topic a. --prefixed")
	run(cli.ExitOK, `"operation": "CREATE"`, "acl list --topic a.b --output json")
	login("alice", password)
	run(cli.ExitOK, "", "topic create a.b")
	run(cli.ExitError, "", "topic create b")
	run(cli.ExitError, "--topic highwater-verify- --prefixed", "verify --dir "+t.TempDir())
	login("", "")
	run(cli.ExitOK, "", "acl add --user alice --operation describe --cluster")
	login("alice", password)
	run(cli.ExitPartial, "may not describe all topics", "cluster status")
	login("", "")
	run(cli.ExitOK, "", "acl add --user alice --operation describe-configs --cluster")
	run(cli.ExitOK, "", "acl add --user alice --operation describe,describe-configs --topic *")
	run(cli.ExitOK, "", "acl add --user alice --operation describe --group *")
	login("alice", password)
	run(cli.ExitOK, "healthy", "cluster status --wait 1m")
	login("", "")
	run(cli.ExitOK, "", "acl add --user alice --operation describe --topic a.b --deny")
	login("alice", password)
	const hidden = "may not describe all topics"
	plan := filepath.Join(t.TempDir(), "plan.json")
	if err := os.WriteFile(plan, []byte(`{"version": 1, "partitions": []}`), 0o600); err != nil {
		t.Fatal(err)
	}
	run(cli.ExitPartial, hidden, "cluster status")
	run(cli.ExitPartial, hidden, "cluster describe")
	run(cli.ExitError, hidden, "cluster drain 1")
	run(cli.ExitError, hidden, "cluster rebalance --execute --plan "+plan)
	login("", "")
	run(cli.ExitOK, "", "topic delete a.b")
	login("alice", password)
	run(cli.ExitPartial, hidden, "cluster status")
	login("", "")
	run(cli.ExitOK, "DENY", "acl delete --topic a.b --deny")
	run(cli.ExitUsage, "never match", "acl add --user alice --operation read --cluster --host localhost")
	run(cli.ExitError, "CIDR", "acl add --user alice --operation read --cluster --host 10.0.0.0/33")
	run(cli.ExitUsage, "is empty", "acl delete --user= --cluster")
	run(cli.ExitUsage, "needs a principal", "acl delete")
	run(cli.ExitError, "no ACL matches", "acl delete --topic a.b")
	run(cli.ExitOK, "DESCRIBE_CONFIGS", "acl delete --user alice --dry-run")
	run(cli.ExitOK, "DESCRIBE_CONFIGS", "acl delete --user alice")
	run(cli.ExitOK, "", "quota set --user alice --default-client-id producer_byte_rate=1MB")
	run(cli.ExitOK, "user=alice,client-id=<default>  producer_byte_rate  1000000", "quota list --user alice")
	run(cli.ExitError, "whole number", "quota set --user alice producer_byte_rate=1.5")
	run(cli.ExitUsage, "KEY=NUMBER", "quota set --user alice producer_byte_rate")
	run(cli.ExitOK, "deleted", "quota delete --user alice --default-client-id producer_byte_rate")
	run(cli.ExitOK, "[]", "quota list --output json")
	run(cli.ExitOK, "deleted", "user delete alice")
	run(cli.ExitError, "does not exist", "user delete alice")
	login("alice", password)
	run(cli.ExitError, "invalid credentials", "topic list")

	other, err := certs.NewAuthority(time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	os.WriteFile(filepath.Join(data, "other.pem"), other.PEM(), 0o600)
	t.Setenv("HIGHWATER_CLIENT_SSL_TRUSTSTORE_LOCATION", filepath.Join(data, "other.pem"))
	run(cli.ExitError, "unknown authority", "topic list")
	t.Setenv("HIGHWATER_CLIENT_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM", "")
	run(cli.ExitError, "unknown authority", "topic list")
	t.Setenv("HIGHWATER_CLIENT_SECURITY_PROTOCOL", "")
	run(cli.ExitUsage, "security.protocol", "topic list")
}
