package doctor

import (
	"slices"
	"strings"
)

// mount is a line of /proc/self/mountinfo.
type mount struct {
	point, kind, source string
	options             []string // of the mount and of its file system
}

// unescapePath reverses the octal escapes in a mount table.
var unescapePath = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// findMount returns the mount that holds an absolute path without symbolic links; see proc_pid_mountinfo(5).
func findMount(table, path string) (found mount) {
	for line := range strings.Lines(table) {
		before, after, _ := strings.Cut(line, " - ")
		own, shared := strings.Fields(before), strings.Fields(after)
		if len(own) < 6 || len(shared) < 3 {
			continue
		}
		point := unescapePath.Replace(own[4])
		// A later mount hides an earlier one at the same point.
		if strings.HasPrefix(path+"/", strings.TrimSuffix(point, "/")+"/") && len(point) >= len(found.point) {
			found = mount{point, shared[0], shared[1], strings.Split(own[5]+","+shared[2], ",")}
		}
	}
	return found
}

func rateMount(m mount) Result {
	const remedy = "Put the directory on ext4 or XFS on a local disk. In a container, mount a volume."
	for _, option := range []string{"nobarrier", "barrier=0", "volatile", "fsync=volatile"} {
		if slices.Contains(m.options, option) {
			return problem(Failure, "Mount the file system without that option.",
				"%s at %s is mounted with %s, so a power loss can destroy flushed data", m.kind, m.point, option)
		}
	}
	switch m.kind {
	case "ext4", "xfs":
		return passed("%s on %s at %s", m.kind, m.source, m.point)
	case "tmpfs", "ramfs", "devtmpfs":
		return problem(Failure, remedy, "%s at %s is in memory, so a reboot destroys all records", m.kind, m.point)
	case "overlay":
		return problem(Warning, remedy, "overlay at %s is usually discarded with its container", m.point)
	case "":
		return problem(Warning, remedy, "the mount table does not list the file system")
	}
	return problem(Warning, remedy, "%s at %s has not been tested against power loss", m.kind, m.point)
}
