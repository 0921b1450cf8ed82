package config

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/metadata"
)

// MemoryMax is the key of the memory budget.
const MemoryMax = "memory.max.bytes"

// MemoryBudget is the limit on the resident memory of a broker, in bytes.
type MemoryBudget int64

// MemoryShare is the part of the budget that one use may take, in thousandths.
type MemoryShare int64

// The shares are limits, not reservations: the read cache gets whatever the other uses leave.
const (
	MemoryRequests     MemoryShare = 50  // requests being processed, and as much again for those being received
	MemoryTail         MemoryShare = 40  // the most recent batches
	MemoryGroups       MemoryShare = 100 // members and offsets
	MemoryTransactions MemoryShare = 30  // transactional IDs
	MemoryProducers    MemoryShare = 100 // the state of idempotent producers
	MemoryListings     MemoryShare = 100 // responses without records
	memoryJournals     MemoryShare = 250 // records that are not in their segments yet
	memoryResponses    MemoryShare = 100
	memoryIndexes      MemoryShare = 40
	memoryCleaner      MemoryShare = 50
	memoryConnections  MemoryShare = 250

	MemoryDecompression MemoryShare = 100 // one decompressed batch, and as much again for decoders

	MemoryRemoteCache   MemoryShare = 60  // data and indexes from tiered storage, and upload buffers
	MemoryHTTP          MemoryShare = 30  // bodies of HTTP requests and responses
	MemorySchemas       MemoryShare = 20  // the schema registry
	MemorySchemaWork    MemoryShare = 100 // schemas being compiled, and payloads being validated
	MemoryShareGroups   MemoryShare = 20  // delivery state of share groups
	MemoryFetchSessions MemoryShare = 30  // the partitions of consumers' fetch sessions
	MemoryMirror        MemoryShare = 30  // records being mirrored
)

// Of returns the bytes that a use may take on the whole broker.
func (b MemoryBudget) Of(s MemoryShare) int64 { return int64(b) / 1000 * int64(s) }

// Sizes in bytes.
const (
	baseMemory       = 96 << 20 // the program, the metadata log and the runtime
	shardMemory      = 80 << 20 // a shard with the smallest journal
	minJournal       = 64 << 20
	connectionMemory = 128 << 10
)

// MinMemory returns the smallest budget of a broker with the given number of shards, in bytes.
func MinMemory(shards int) int64 { return baseMemory + int64(shards)*shardMemory }

// MaxShards returns how many shards fit in the budget.
func (b MemoryBudget) MaxShards() int { return int(max(b-baseMemory, 0) / shardMemory) }

// FitMemory lowers the limits that were left at their defaults to their shares of the budget. It fails if the budget is
// too small for the shards, or for the limits that were set.
func (c *Config) FitMemory(shards int) error {
	n, cleanerBuffer := int64(shards), c.Int64(metadata.CleanerBuffer)
	needed, causes := MinMemory(shards), []string{fmt.Sprintf("%s (%d)", Shards, shards)}
	for _, limit := range []struct {
		key          string
		value        *int64
		share        MemoryShare
		count, least int64
	}{
		{JournalSize, &c.JournalBytes, memoryJournals, n, minJournal},
		{IndexCache, &c.IndexCacheBytes, memoryIndexes, n, 1 << 20},
		{QueuedBytes, &c.QueuedBytes, MemoryRequests, 1, 1 << 20},
		{ResponseBytes, &c.ResponseBytes, memoryResponses, 1, 1 << 20},
		{metadata.CleanerBuffer, &cleanerBuffer, memoryCleaner, 1, 1 << 20},
	} {
		switch share := max(c.Memory.Of(limit.share)/limit.count, limit.least); {
		case !c.IsSet(limit.key) || *limit.value == math.MaxInt64:
			*limit.value = min(*limit.value, share)
			c.Adjust(limit.key, *limit.value)
		case *limit.value > share:
			needed += (min(*limit.value, 1<<50) - limit.least) * limit.count
			causes = append(causes, fmt.Sprintf("%s (%d)", limit.key, *limit.value))
		}
	}
	if !c.IsSet(MaxConns) {
		c.Adjust(MaxConns, min(c.Int64(MaxConns), c.Memory.Of(memoryConnections)/connectionMemory))
	}
	c.Adjust(MemoryMax, int64(c.Memory))
	c.Adjust(Shards, shards)
	if int64(c.Memory) >= needed {
		return nil
	}
	if shards == 1 {
		causes = causes[1:]
	}
	return fmt.Errorf("%s is %d MiB, but the broker needs at least %d MiB: %s", MemoryMax, c.Memory>>20,
		(needed+1<<20-1)>>20, strings.Join(append([]string{"raise it"}, causes...), ", or lower "))
}

func memoryKey() Key {
	return Key{Name: MemoryMax, Type: "bytes or percentage", Default: "60%",
		Doc: "Limit on the broker's resident memory: caches, buffers, indexes and heap. A percentage refers to the " +
			"host's memory or the cgroup's limit, whichever is lower. Near the limit the broker evicts cached " +
			"records, and then slows clients.",
		set: func(c *Config, v string) error {
			text, relative := strings.CutSuffix(v, "%")
			if !relative {
				return parseBytes(&c.Memory, v, 1, 1<<50)
			}
			var percent int64
			err := parseInt(&percent, text, 1, 100)
			c.Memory = MemoryBudget(AvailableMemory() / 100 * percent)
			return err
		}}
}

// assumedMemory stands in for the host's memory where /proc is not mounted.
const assumedMemory = 2 << 30

// AvailableMemory returns the host's memory or the lowest limit of this process's cgroups, in bytes.
func AvailableMemory() int64 { return availableMemory(os.DirFS("/")) }

func availableMemory(root fs.FS) int64 {
	read := func(name string) string {
		text, _ := fs.ReadFile(root, name) // a missing file sets no limit
		return strings.TrimSpace(string(text))
	}
	limit := int64(assumedMemory)
	var kib int64
	if _, err := fmt.Sscanf(read("proc/meminfo"), "MemTotal: %d kB", &kib); err == nil {
		limit = kib << 10
	}
	for line := range strings.Lines(read("proc/self/cgroup")) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // see cgroups(7)
		if len(fields) < 3 || fields[1] != "" && fields[1] != "memory" {
			continue
		}
		// Ancestors limit their children, and a container may see its own cgroup at the root.
		for dir, last := path.Join("/", fields[2]), ""; dir != last; dir, last = path.Dir(dir), dir {
			for _, name := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
				n, err := strconv.ParseInt(read(path.Join("sys/fs/cgroup", fields[1], dir, name)), 10, 64)
				if err == nil {
					limit = min(limit, n)
				}
			}
		}
	}
	return limit
}
