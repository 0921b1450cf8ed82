package doctor

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/platform"
)

const procRemedy = "Mount /proc."

func hostChecks(c *config.Config, dataDirs []string) []check {
	return []check{
		{id: "open-files", probe: func() Result {
			return checkLimit(dataDirs, "Max open files", func(limit int64) Result {
				return rateOpenFiles(limit, int(c.Int64(config.MaxConns)))
			})
		}},
		{id: "file-size", probe: func() Result { return checkLimit(dataDirs, "Max file size", rateFileSize) }},
		{id: "memory", probe: func() Result { return rateMemory(*c, config.AvailableMemory()) }},
		{id: "clock", probe: func() Result { return rateClock(platform.ClockError()) }},
		{id: "clock-source", probe: checkClockSource},
		{id: "bandwidth", probe: func() Result {
			return describeBandwidth(c.Value(metadata.NetworkBandwidth), os.DirFS("/sys/class/net"))
		}},
	}
}

// lockHolder returns the ID of the process that has locked a data directory, or 0. It must not try the lock itself,
// which would make a starting broker fail.
func lockHolder(dir string) int {
	table, _ := os.ReadFile("/proc/locks") // without it, no holder is known
	pid, inode := files.LockOwner(dir)
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line) // see proc_locks(5)
		if len(f) > 5 && f[1] == "FLOCK" && f[4] == strconv.Itoa(pid) &&
			strings.HasSuffix(f[5], fmt.Sprint(":", inode)) {
			return pid
		}
	}
	return 0
}

// checkLimit rates a resource limit of the running broker, or else of this process. A service's limits usually differ
// from a shell's.
func checkLimit(dataDirs []string, name string, rate func(limit int64) Result) Result {
	process, whose := "self", "this process"
	for _, dir := range dataDirs {
		if pid := lockHolder(dir); pid != 0 {
			process, whose = strconv.Itoa(pid), fmt.Sprintf("the running broker, process %d", pid)
		}
	}
	table, err := os.ReadFile("/proc/" + process + "/limits")
	if err != nil {
		return problem(Warning, procRemedy, "the limit is unknown: %v", err)
	}
	r := rate(softLimit(string(table), name))
	r.Detail = whose + ": " + r.Detail
	return r
}

const unlimited = math.MaxInt64

// softLimit returns a limit in the format of /proc/PID/limits.
func softLimit(table, name string) int64 {
	_, row, _ := strings.Cut(table, name)
	var limit int64
	if _, err := fmt.Sscan(row, &limit); err != nil {
		return unlimited
	}
	return limit
}

func rateOpenFiles(limit int64, connections int) Result {
	const least = 1024
	wanted := files.DescriptorsFor(connections)
	remedy := fmt.Sprintf("Raise the limit to %d with LimitNOFILE in the systemd unit, or with ulimit -n.", wanted)
	switch {
	case limit < least:
		return problem(Failure, remedy, "the limit of %d leaves room for almost no connections", limit)
	case limit < int64(wanted):
		return problem(Warning, remedy, "the limit of %d reduces the cache of open files or %s (%d)", limit,
			config.MaxConns, connections)
	}
	return passed("the limit is %d", limit)
}

func rateFileSize(limit int64) Result {
	if limit == unlimited {
		return passed("no limit")
	}
	return problem(Failure, "Remove the limit with LimitFSIZE=infinity in the systemd unit, or with ulimit -f.",
		"a write beyond %s of a file fails like a broken disk", humanize.IBytes(uint64(limit)))
}

// rateMemory rates the budget of c, given the bytes that the host or the cgroup has.
func rateMemory(c config.Config, available int64) Result {
	budget, limit := humanize.IBytes(uint64(c.Memory)), humanize.IBytes(uint64(available))
	if err := c.FitMemory(max(c.Shards, 1)); err != nil {
		return problem(Failure, "Give the broker more memory, or lower the limits that are named.", "%v", err)
	}
	if int64(c.Memory) > available {
		return problem(Failure, "Lower "+config.MemoryMax+", or the kernel may kill the broker.",
			"the budget of %s exceeds the %s of the host or cgroup", budget, limit)
	}
	return passed("a budget of %s, of %s", budget, limit)
}

// rateClock rates the result of platform.ClockError.
func rateClock(maxError time.Duration, synchronized bool, err error) Result {
	const (
		tolerance = time.Second
		remedy    = "Run chrony or systemd-timesyncd. Retention, certificates and tokens depend on the time of day; " +
			"replication does not."
	)
	switch {
	case err != nil:
		return problem(Warning, remedy, "the state of the clock is unknown: %v", err)
	case !synchronized:
		return problem(Warning, remedy, "the kernel reports that the clock is not synchronized")
	case maxError > tolerance:
		return problem(Warning, remedy, "the clock may be wrong by %s", maxError.Round(time.Millisecond))
	}
	return passed("synchronized to within %s", maxError.Round(time.Millisecond))
}

func checkClockSource() Result {
	name, _ := os.ReadFile("/sys/devices/system/clocksource/clocksource0/current_clocksource") // empty if hidden
	return rateClockSource(strings.TrimSpace(string(name)))
}

func rateClockSource(name string) Result {
	switch name {
	case "":
		return passed("not visible from here")
	case "hpet", "acpi_pm", "jiffies", "refined-jiffies":
		return problem(Warning, "Select tsc or the hypervisor's clock with the kernel parameter clocksource.",
			"%s is slow or coarse, and a broker reads the clock for every request", name)
	}
	return passed("%s", name)
}
