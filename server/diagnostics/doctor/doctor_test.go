package doctor

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/server/config"
)

func TestRunChecks_Deadline(t *testing.T) {
	release := make(chan struct{})
	defer close(release)
	hang := func() Result {
		<-release
		return passed("late")
	}
	got := runChecks(t.Context(), "/data", []check{{id: "first", probe: hang}, {id: "second", probe: hang}},
		time.Millisecond)
	if len(got) != 2 || got[0].Verdict != Failure || got[0].Remedy == "" || got[1].Verdict != Skipped {
		t.Errorf("got %+v, want a failure and a skipped check", got)
	}
}

func TestVerdicts(t *testing.T) {
	const mounts = `20 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw
21 20 0:5 / /data rw - tmpfs tmpfs rw
22 20 8:2 / /data rw - xfs /dev/sdb rw,attr2
23 22 8:3 / /data/fast\040disk rw - ext4 /dev/sdc rw,nobarrier
24 20 0:6 / /run rw - tmpfs tmpfs rw
25 20 0:7 / /net rw - nfs4 host:/export rw
`
	const limits = "Max file size   unlimited   unlimited   bytes\nMax open files   4096   524288   files\n"
	at := func(path string) Result { return rateMount(findMount(mounts, path)) }
	blocked := errors.New("blocked")
	for name, tc := range map[string]struct {
		got  Result
		want Verdict
	}{
		"root":               {at("/var/lib"), OK},
		"later mount":        {at("/data"), OK},
		"similar name":       {at("/running"), OK},
		"memory":             {at("/run/data"), Failure},
		"no barriers":        {at("/data/fast disk/x"), Failure},
		"network":            {at("/net"), Warning},
		"space":              {rateSpace(20<<30, 100<<30, 0), OK},
		"low space":          {rateSpace(10<<30, 100<<30, 0), Warning},
		"no space":           {rateSpace(100<<20, 200<<20, 64<<20), Failure},
		"no ring":            {rateUring(blocked, config.LoopAuto), Warning},
		"no ring, required":  {rateUring(blocked, config.LoopUring), Failure},
		"no ring, unused":    {rateUring(blocked, config.LoopPosix), OK},
		"flushes":            {rateFlushes([]time.Duration{time.Millisecond}), OK},
		"slow flushes":       {rateFlushes([]time.Duration{0, 9 * time.Millisecond, time.Second}), Warning},
		"files":              {rateOpenFiles(1<<20, 10_000), OK},
		"few files":          {rateOpenFiles(softLimit(limits, "Max open files"), 10_000), Warning},
		"file size":          {rateFileSize(softLimit(limits, "Max file size")), OK},
		"limited file size":  {rateFileSize(1 << 30), Failure},
		"clock":              {rateClock(time.Millisecond, true, nil), OK},
		"free-running clock": {rateClock(0, false, nil), Warning},
		"inexact clock":      {rateClock(5*time.Second, true, nil), Warning},
		"clock source":       {rateClockSource("tsc"), OK},
		"slow clock source":  {rateClockSource("hpet"), Warning},
	} {
		if tc.got.Verdict != tc.want || (tc.got.Remedy == "") != (tc.want == OK) {
			t.Errorf("%s: got %+v, want %s", name, tc.got, tc.want)
		}
	}
}

// A link to a disk that is not mounted is no place where a broker could create its directory.
func TestCheckAccess_DanglingLink(t *testing.T) {
	link := filepath.Join(t.TempDir(), "disk")
	if err := os.Symlink(link+"-missing", link); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{link, filepath.Join(link, "data")} {
		if got := (&directory{path: path}).checkAccess(); got.Verdict != Failure {
			t.Errorf("%s: got %+v, want a failure", path, got)
		}
	}
}

func TestRemedyFor(t *testing.T) {
	for errno, want := range map[unix.Errno]string{
		unix.ENODATA: "media error", unix.EIO: "disconnected", unix.EROFS: "read-only", unix.ENOSPC: "space",
		unix.EACCES: "broker's user",
	} {
		if got := remedyFor(&os.PathError{Op: "open", Err: errno}, accessRemedy); !strings.Contains(got, want) {
			t.Errorf("%v: got %q, want %q in it", errno, got, want)
		}
	}
}
