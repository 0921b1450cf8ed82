package arm64

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/container"
	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var seeds = flag.Int("seeds", 100, "seeds of the simulator to compare")

// highwater is the path of the binary for the host.
var highwater string

func TestMain(m *testing.M) {
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.Nightly}.Run())
}

const timeout = 3 * time.Hour

// wrapper runs a program with the emulator as the interpreter of arm64 executables, because the simulator starts child
// processes. The registration is private to a user namespace, which needs Linux 6.7. The pattern is the ELF header of
// an executable for AArch64.
const wrapper = `#!/bin/sh
exec unshare -Urm sh -ec '
	mount -t binfmt_misc binfmt_misc /proc/sys/fs/binfmt_misc
	printf %%s ":arm64:M:16:\x02\x00\xb7\x00::%s:" >/proc/sys/fs/binfmt_misc/register
	exec "$0" "$@"' '%s' "$@"
`

func TestEmulated(t *testing.T) {
	if runtime.GOARCH == "arm64" || os.Geteuid() != 0 {
		t.Skip("needs root on a host of another architecture")
	}
	container.Install(t, "qemu-aarch64-static", "qemu-user-static")
	dir := t.TempDir()
	binary, emulated := filepath.Join(dir, "highwater"), filepath.Join(dir, "emulated")
	cache.Run(t, "", "env", "GOARCH=arm64", "CGO_ENABLED=0", "go", "build", "-o", binary, "../../../cmd/highwater")
	script := fmt.Sprintf(wrapper, target.Value(exec.LookPath("qemu-aarch64-static")), binary)
	target.Must(t, os.WriteFile(emulated, []byte(script), 0o755))
	if r := process.Run(t, timeout, emulated, "version"); !strings.Contains(r.Stdout, "linux/arm64") {
		t.Fatalf("version: %+v, want linux/arm64", r)
	}
	t.Run("Data", func(t *testing.T) { exchangeData(t, emulated) })
	t.Run("Digests", func(t *testing.T) {
		want, got := sweep(t, highwater), sweep(t, emulated)
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("arm64: %s\n%s: %s", got[i], runtime.GOARCH, want[i])
			}
		}
		if !t.Failed() {
			fmt.Printf("arm64: %d seeds have equal digests\n", len(want))
		}
	})
}

// sweep returns the line with the digest of each seed.
func sweep(t *testing.T, binary string) []string {
	t.Helper()
	r := process.Run(t, timeout, binary, "sim", "sweep", "--strict", "--digests", "--cpu-limit", "1h",
		"--seeds", fmt.Sprint("1-", *seeds), "--keep", t.TempDir())
	lines := slices.DeleteFunc(strings.Split(r.Stdout, "\n"), func(line string) bool {
		return !strings.HasPrefix(line, "seed=") || !strings.Contains(line, "digest=")
	})
	if r.Code != 0 || len(lines) != *seeds {
		t.Fatalf("%s printed %d digests, want %d: %+v", binary, len(lines), *seeds, r)
	}
	slices.Sort(lines)
	return lines
}

// exchangeData lets the architectures take turns on one data directory, with a topic for each codec. Each recovers from
// a kill of the other.
func exchangeData(t *testing.T, emulated string) {
	b := process.New(t, emulated, filepath.Join(t.TempDir(), "data"), "--shards", "2",
		"--config", process.ConfigFile(t, "journal.bytes=67108864"))
	var ledgers []*ledger.Ledger
	for name, codec := range map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	} {
		l := target.Value(ledger.New(ledger.Config{
			Address: b.Address, Topic: name, Partitions: 2, Clients: 2, Window: 1, Filler: 100_000,
			Client: []kgo.Opt{kgo.ProducerBatchCompression(codec)},
		}))
		t.Cleanup(l.Close)
		ledgers = append(ledgers, l)
	}
	for round, binary := range []string{emulated, highwater, emulated} {
		if round > 0 {
			if r := process.Run(t, timeout, binary, "log", "verify", b.Data); r.Code != 0 {
				t.Fatalf("%s log verify: %+v", binary, r)
			}
		}
		b.SetBinary(binary)
		b.Start(t)
		ctx := target.Deadline(t, timeout)
		for _, l := range ledgers {
			if round == 0 {
				target.Must(t, l.CreateTopic(ctx))
			}
			target.Must(t, l.Send(ctx, 10, 0, 1))
			if verdict := target.Value(l.Check(ctx)); !verdict.OK() {
				t.Errorf("%s, topic %s: %s", binary, l.Topic, verdict)
			}
		}
		b.Kill(t)
	}
}
