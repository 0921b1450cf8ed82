package load

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Usage is the resource usage of a process since it started.
type Usage struct {
	CPU          time.Duration
	DiskWritten  int64 // bytes written to storage
	DiskRead     int64
	Resident     int64 // resident set size in bytes
	PeakResident int64
}

// tick is the unit of CPU time in /proc: USER_HZ, which is 100 on every Linux that Go runs on.
const tick = 10 * time.Millisecond

// UsageOf reads the resource usage of a local process from /proc.
func UsageOf(pid int) (u Usage, err error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return u, fmt.Errorf("usage of process %d: %w", pid, err)
	}
	text := string(stat)
	fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
	if len(fields) < 13 {
		return u, fmt.Errorf("usage of process %d: /proc/%[1]d/stat has %d fields", pid, len(fields))
	}
	for _, field := range fields[11:13] { // utime and stime
		n, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return u, fmt.Errorf("usage of process %d: %w", pid, err)
		}
		u.CPU += time.Duration(n) * tick
	}
	status, err := readProcFields(pid, "status")
	if err != nil {
		return u, err
	}
	u.Resident, u.PeakResident = status["VmRSS"]<<10, status["VmHWM"]<<10
	io, err := readProcFields(pid, "io")
	if err != nil {
		return u, err
	}
	u.DiskRead, u.DiskWritten = io["read_bytes"], io["write_bytes"]
	return u, nil
}

// TotalUsage returns the sum of the resource usage of local processes.
func TotalUsage(pids []int) (total Usage, _ error) {
	for _, pid := range pids {
		u, err := UsageOf(pid)
		if err != nil {
			return Usage{}, err
		}
		total.CPU += u.CPU
		total.DiskWritten += u.DiskWritten
		total.DiskRead += u.DiskRead
		total.Resident += u.Resident
		total.PeakResident += u.PeakResident
	}
	return total, nil
}

// readProcFields parses the "KEY: NUMBER" lines of /proc/pid/name.
func readProcFields(pid int, name string) (map[string]int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
	if err != nil {
		return nil, fmt.Errorf("usage of process %d: %w", pid, err)
	}
	values := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		key, rest, _ := strings.Cut(line, ":")
		if fields := strings.Fields(rest); len(fields) > 0 {
			if n, err := strconv.ParseInt(fields[0], 10, 64); err == nil {
				values[key] = n
			}
		}
	}
	return values, nil
}

// OwnCPU returns the user and system CPU time of this process.
func OwnCPU() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0 // cannot happen on Linux
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
