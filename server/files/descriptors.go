package files

import (
	"log/slog"

	"golang.org/x/sys/unix"
)

// reservedDescriptors are set aside for directory operations and listeners.
const reservedDescriptors = 64

// baseCachedFiles is the part of the handle cache that comes before connections, if the open file limit is twice that.
const baseCachedFiles = 16384

// HTTPSockets returns how many connections the HTTP listener may accept, and how many it may open to other brokers.
func HTTPSockets() (accepted, dialed int) {
	base := baseCacheSize(descriptorLimit())
	return max(64, base/16), base / 8
}

// MaxConnections returns how many connections can be open while leaving enough descriptors for files, on a broker that
// has started with the given max.connections. A failure to open a file would be treated as a disk failure.
func MaxConnections(configured int) int {
	const least = 16
	limit := descriptorLimit()
	accepted, dialed := HTTPSockets()
	return max(limit-cacheSize(limit, configured)-reservedDescriptors-accepted-dialed, least)
}

// DescriptorsFor returns the open file limit that allows the given number of connections and baseCachedFiles.
func DescriptorsFor(connections int) int {
	const httpSockets = baseCachedFiles/16 + baseCachedFiles/8 // see HTTPSockets
	return max(2*baseCachedFiles, connections+baseCachedFiles+reservedDescriptors+httpSockets)
}

func baseCacheSize(limit int) int { return min(max(limit/2, 64), baseCachedFiles) }

// cacheSize returns the size of the handle caches of all directories. They get half of the descriptors that nothing
// else needs, so that max.connections can still be raised while the broker runs.
func cacheSize(limit, connections int) int {
	return baseCacheSize(limit) + max(limit-DescriptorsFor(connections), 0)/2
}

// descriptorLimit returns the open file limit.
func descriptorLimit() int {
	const assumed = 128
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		slog.Warn("cannot read the open file limit (RLIMIT_NOFILE)", "assumed", assumed, "error", err)
		return assumed
	}
	return int(min(limit.Cur, 1<<30)) // the limit may be RLIM_INFINITY
}
