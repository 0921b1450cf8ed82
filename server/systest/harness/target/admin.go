package target

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// commandTimeout returns the limit for a command. At the nightly size, some commands read gigabytes.
func commandTimeout() time.Duration {
	return testsize.Pick(2*time.Minute, 3*time.Minute, 30*time.Minute)
}

// Client returns a client with ClientOptions and then opts. It is closed when the test ends.
func (c *Cluster) Client(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(slices.Concat([]kgo.Opt{kgo.SeedBrokers(c.Addresses()...)}, c.ClientOptions, opts)...)
	Must(t, err)
	t.Cleanup(client.Close)
	return client
}

// Admin returns an admin client that does not cache metadata for long. It is closed when the test ends.
func (c *Cluster) Admin(t testing.TB) *kadm.Client {
	t.Helper()
	return kadm.NewClient(c.Client(t, kgo.MetadataMinAge(50*time.Millisecond)))
}

// CreateTopic creates a topic with the default replication factor, and waits until Metadata lists it. configs have the
// form KEY=VALUE.
func (c *Cluster) CreateTopic(t testing.TB, name string, partitions int32, configs ...string) {
	t.Helper()
	set := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		set[key] = &value
	}
	admin := c.Admin(t)
	defer admin.Close()
	created, err := admin.CreateTopic(t.Context(), partitions, -1, set, name)
	Must(t, err)
	Eventually(t, 2*time.Minute, func() error { // Kafka responds before its brokers know the topic
		topics, err := admin.ListTopics(t.Context(), name)
		return Expect(topics[name].ID == created.ID, "topic %s is not listed: %w", name,
			errors.Join(err, topics[name].Err))
	})
}

// Command runs a command of Binary against the cluster.
func (c *Cluster) Command(t testing.TB, args ...string) process.Result {
	t.Helper()
	return process.Run(t, commandTimeout(), c.Binary, append(slices.Clip(args), "-b", c.Bootstrap())...)
}

// Try runs a command against the cluster, and returns its standard output. It returns an error unless the
// command exits with code and prints each of texts, on either stream. line is split at spaces.
func (c *Cluster) Try(t testing.TB, code int, line string, texts ...string) (string, error) {
	t.Helper()
	r := c.Command(t, strings.Fields(line)...)
	printed := r.Stdout + r.Stderr
	missing := func(text string) bool { return !strings.Contains(printed, text) }
	if r.Code != code || slices.ContainsFunc(texts, missing) {
		return "", fmt.Errorf("%s: exit code %d, want %d and %q:\n%s", line, r.Code, code, texts, printed)
	}
	return r.Stdout, nil
}

// Run is like Try, but ends the test on an error.
func (c *Cluster) Run(t testing.TB, code int, line string, texts ...string) string {
	t.Helper()
	stdout, err := c.Try(t, code, line, texts...)
	Must(t, err)
	return stdout
}
