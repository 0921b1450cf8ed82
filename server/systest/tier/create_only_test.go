package tier

import (
	"errors"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Garage 2.2.0 overwrites an object despite If-None-Match. MinIO 2025-01-20 refuses that, also under object lock.
func TestCreateOnlyWrites(t *testing.T) {
	t.Parallel()
	garage, minio := s3.New(t, s3.Garage), s3.New(t, s3.MinIO)
	target.Must(t, minio.CreateLockedBucket(t.Context(), "locked"))
	for name, test := range map[string]struct {
		store      objectstore.Config
		overwrites bool
	}{
		"Garage":      {objectstore.Config{URL: "s3://" + s3.Bucket, Endpoint: garage.Endpoint()}, true},
		"object lock": {objectstore.Config{URL: "s3://locked", Endpoint: minio.Endpoint()}, false},
	} {
		t.Run(name, func(t *testing.T) {
			tiers, backups := test.store, test.store
			tiers.URL += "/tiers"
			backups.URL += "/backups"
			c := start(t, 1, tiers)
			requireWarning := func(what, output, url, remedy string) {
				t.Helper()
				warned := strings.Contains(output, "the store "+url+"/ at 127.0.0.1") &&
					strings.Contains(output, "ignores create-only writes") && strings.Contains(output, remedy)
				if warned != test.overwrites || strings.Contains(output, "has failed") {
					t.Errorf("%s: want a warning: %t, got:\n%s", what, test.overwrites, output)
				}
			}
			run := func(args ...string) string {
				t.Helper()
				r := c.Command(t, args...)
				if r.Code != 0 {
					t.Errorf("%s: %+v", args, r)
				}
				return r.Stdout + r.Stderr
			}

			// The store works either way, and the cluster counts as healthy.
			c.createTopic("t", 1, 1, allRemote...)
			target.Must(t, c.produce("t", 1, 0, 10))
			c.await("t", func(p admin.TieredPartition) bool { return p.RemoteEnd == 10 })
			if test.overwrites {
				target.Eventually(t, timeout, func() error {
					_, err := c.Try(t, 0, "cluster status", finding.RemoteOverwrites.ID)
					return err
				})
			}
			const ownPrefix = "a prefix of its own"
			requireWarning("tier claim", run("tier", "claim"), tiers.URL, ownPrefix)
			for range 2 {
				output := run("backup", "create", "--to", backups.URL, "--endpoint", backups.Endpoint)
				requireWarning("backup create", output, backups.URL, "Start no backup")
			}
			config := process.ConfigFile(t, "remote.storage.url="+tiers.URL,
				"remote.storage.s3.endpoint="+tiers.Endpoint)
			doctor := process.Run(t, timeout, highwater, "doctor", "--config", config, "--data", t.TempDir())
			requireWarning("doctor", doctor.Stdout, tiers.URL, ownPrefix)
			if strings.Contains(doctor.Stdout, "honors create-only writes") == test.overwrites {
				t.Errorf("doctor has the wrong verdict:\n%s", doctor.Stdout)
			}
			requireWarning("cluster status", run("cluster", "status"), tiers.URL, ownPrefix)
			requireWarning("the broker's log", c.Brokers[0].Output(), tiers.URL, ownPrefix)

			run("tier", "verify")
			bucket := target.Value(objectstore.Open(test.store))
			target.Eventually(t, timeout, func() error {
				objects, err := bucket.List(t.Context(), "", "", 0)
				for _, o := range objects {
					err = errors.Join(err, target.Expect(!strings.Contains(o.Key, "probe"), "%s is left", o.Key))
				}
				return err
			})
		})
	}
}
