package soak

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// backupURL returns the location of the backups.
func (s *soak) backupURL() string { return "file://" + filepath.Join(s.dir, "data", "backups") }

// startBackups makes an incremental backup every minute, and prunes the older ones. No fault lasts long enough to
// excuse a partial backup.
func (s *soak) startBackups() {
	s.abortOn(os.Mkdir(filepath.Join(s.dir, "data", "backups"), 0o700))
	made := s.newCounter("backups")
	s.writers.repeat("backup", time.Minute, func(context.Context) error {
		_, err := s.try(s.brokers[0], "backup create --to %s --retry-for %s", s.backupURL(), timeout)
		if err != nil && strings.Contains(err.Error(), "highwater: cannot connect to a broker") {
			return nil // All brokers were down when it began. The monitor fails the run if that lasts.
		} else if err != nil {
			return err
		}
		made.add()
		_, err = s.command("backup", "prune", "--from", s.backupURL(), "--keep-last", "3")
		return err
	})
}

// restoreAndCompare makes a last backup, restores two topics from it into the mirror's cluster, and reads them in full.
func (s *soak) restoreAndCompare(events *stream, tb *table) {
	s.run(s.brokers[0], "backup create --to %s", s.backupURL())
	_, err := s.command("backup", "verify", "--from", s.backupURL())
	s.abortOn(err)
	for _, topic := range []string{"output", tb.topic} {
		s.run(s.mirror, "backup restore %[1]s --as restored-%[1]s --config remote.storage.enable=false --from %[2]s",
			topic, s.backupURL())
	}
	source := s.connect("app", scanOptions...)
	defer source.Close()
	restored, err := kgo.NewClient(append(scanOptions, kgo.SeedBrokers(s.mirror.Address))...)
	s.abortOn(err)
	defer restored.Close()

	records, err := tb.verify(s.ctx, restored, "restored-"+tb.topic)
	s.abortOn(err)
	report("restored table: %d keys in %d records", len(tb.latest), records)
	starts, ends, err := bounds(s.ctx, source, "output")
	s.abortOn(err)
	want := s.digest(source, "output", events, starts, ends)
	if got := s.digest(restored, "restored-output", events, starts, ends); got != want {
		s.Fatalf("output has the digest %+v, but its restored backup has %+v", want, got)
	}
	report("restored output: the same %d records, %d MB", want.records, want.bytes/1e6)
}
