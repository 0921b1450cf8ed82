package diskloop

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// storeEntries returns the modification time of each file and directory of the stores in data.
func storeEntries(t *testing.T, data string) map[string]time.Time {
	entries := map[string]time.Time{}
	for _, store := range []string{"home", "shard-0"} {
		target.Must(t, filepath.Walk(filepath.Join(data, store), func(path string, info fs.FileInfo, err error) error {
			if err == nil {
				entries[path] = info.ModTime()
			}
			return err
		}))
	}
	return entries
}

func TestWrongPermissions_DoNoDamage(t *testing.T) {
	for _, choice := range []string{config.LoopPosix, config.LoopUring} {
		t.Run(choice, func(t *testing.T) {
			if choice == config.LoopUring {
				requireUring(t)
			}
			path, data := confined(t, "permissions"), t.TempDir()
			b := process.New(t, path, data, "--shards", "1", "--config", process.ConfigFile(t,
				config.DiskLoop+"="+choice, "journal.bytes=64MiB", "log.segment.bytes=1048576",
				"log.scrub.period.ms=0"))
			b.Start(t)
			roundTrip(t, b.Address)
			b.Stop(t)

			before := storeEntries(t, data)
			for entry := range before {
				target.Must(t, os.Chmod(entry, 0o500))
				b.Launch(t)
				up, _ := b.AwaitReadyOrExit(time.Minute) // The output tells why it has exited.
				target.Must(t, os.Chmod(entry, 0o700))
				if up || !strings.Contains(b.Output(), entry+": permission denied") {
					t.Fatalf("%s is read-only: got ready=%t, want a refusal that names it", entry, up)
				}
				b.EnsureKilled()
			}
			if after := storeEntries(t, data); !maps.Equal(before, after) {
				t.Fatalf("the refused starts changed the stores from %v to %v", before, after)
			}

			b.Start(t)
			denyFirstSegmentBriefly(t, b)
			b.Stop(t)
		})
	}
}

// denyFirstSegmentBriefly makes a consumer meet an inaccessible segment, and expects it to continue afterwards.
// Writes are accepted throughout.
func denyFirstSegmentBriefly(t *testing.T, b *process.Broker) {
	found, err := filepath.Glob(filepath.Join(b.Data, "shard-0/topics/*/*.log"))
	if len(found) < 2 {
		t.Fatalf("got segments %v and error %v, want one that recovery has not opened", found, err)
	}
	target.Must(t, os.Chmod(found[0], 0))
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Address), kgo.ConsumeTopics("t"), kgo.MetadataMinAge(time.Second/10))
	target.Must(t, err)
	defer cl.Close()
	if b.AwaitOutput(time.Minute, filepath.Base(found[0])+": permission denied") == "" {
		t.Fatal("the broker did not report the inaccessible segment")
	}
	ctx := target.Deadline(t, time.Minute)
	target.Must(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
	target.Eventually(t, time.Minute, func() error {
		r := process.Run(t, time.Minute, binary(t), "cluster", "status", "--output", "json", "-b", b.Address)
		return target.Expect(strings.Contains(r.Stdout, "file-inaccessible"), "got status %s", r.Stdout)
	})
	target.Must(t, os.Chmod(found[0], 0o600))
	for cl.PollFetches(ctx).NumRecords() == 0 {
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			t.Fatal("got no record after the permissions were corrected")
		}
	}
}
