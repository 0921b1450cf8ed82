package server

import (
	"errors"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"

	"github.com/highwater-log/highwater/server/config"
)

// Config describes a broker. The zero value has the defaults of `highwater serve`: a single broker with data in
// ./highwater-data, clients on 127.0.0.1:9092 and HTTP on 127.0.0.1:9644.
type Config struct {
	// Properties holds settings by their names in server.properties, such as "log.dirs". They override File and
	// Environ. Port 0 in "listeners" or "http.listener" selects a free port.
	// docs/reference/configuration.md lists all keys.
	Properties map[string]string
	// File is the path of a file in server.properties format, or "" for none.
	File string
	// Environ holds variables such as HIGHWATER_NUM_PARTITIONS=6, in the format of os.Environ. They override File.
	// The broker takes no properties from the environment of the process unless they are passed here.
	Environ []string

	// Logger receives the broker's log. Its handler chooses the level and the format, and stalls the broker if it
	// blocks. If Logger and LogOutput are both nil, the broker uses slog.Default.
	Logger *slog.Logger
	// LogOutput is an alternative to Logger. The broker writes lines to it as logging.level and logging.format say.
	// If it blocks, the broker queues and then drops lines, and reports that in `highwater cluster status`.
	LogOutput io.Writer

	// TuneRuntime lets the broker set the garbage collector's target and memory limit, except where GOGC or
	// GOMEMLIMIT does. They apply to the whole process and stay after Stop, so it suits a program that runs one broker
	// and little else.
	TuneRuntime bool
	// RecordClusterID gives "cluster.id.dir" the default that it has in `highwater serve`. Otherwise the broker writes
	// nothing outside its data directories unless that property is set, and takes empty directories for a new cluster.
	RecordClusterID bool
	// OnPanic is called with the value of a panic in the broker, such as a violated invariant, and with a function
	// like [Broker.WriteTrace]. It runs on the panicking goroutine, possibly more than once. If it returns, the panic
	// continues. If it is nil, the broker logs the trace.
	OnPanic func(value any, writeTrace func(io.Writer))
}

// TestProperties returns a new map of properties for a single broker in a test, with its data in dir. The broker takes
// free loopback ports and little disk space, and a new group does not delay its first rebalance. It still flushes
// before it acknowledges.
func TestProperties(dir string) map[string]string {
	return map[string]string{
		"log.dirs": dir, "listeners": "127.0.0.1:0", "http.listener": "127.0.0.1:0", "num.shards": "1",
		"journal.bytes": "64MiB", "log.reserve.bytes": "0",
		"group.initial.rebalance.delay.ms": "0", "group.streams.initial.rebalance.delay.ms": "0",
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
	}
}

// load validates c and merges its sources.
func (c *Config) load() (config.Config, error) {
	if c.Logger != nil && c.LogOutput != nil {
		return config.Config{}, errors.New("both Config.Logger and Config.LogOutput are set: set at most one")
	}
	var overrides []config.Setting
	for _, key := range slices.Sorted(maps.Keys(c.Properties)) {
		overrides = append(overrides, config.Setting{Key: key, Value: c.Properties[key]})
	}
	return config.Load(c.File, c.Environ, overrides)
}

// loader returns a function that loads a copy of c again. It returns nil if File can be read only once, like a pipe.
func (c *Config) loader() func() (config.Config, error) {
	if info, err := os.Stat(c.File); c.File != "" && (err != nil || !info.Mode().IsRegular()) {
		return nil
	}
	return (&Config{Properties: maps.Clone(c.Properties), File: c.File, Environ: slices.Clone(c.Environ)}).load
}

// clusterIDDirs returns the directories that may record the cluster ID, in order of preference. A broker for
// development has none: it has no file, and no voter on another host.
func (c *Config) clusterIDDirs(settings *config.Config) (dirs []string) {
	switch dir := settings.ClusterIDDir; {
	case dir == "off", dir == "" && (!c.RecordClusterID || c.File == "" && !settings.HasRemoteVoter()):
		return nil
	case dir != "":
		return []string{dir}
	}
	if info, err := os.Stat(c.File); err == nil && info.Mode().IsRegular() {
		dirs = append(dirs, filepath.Dir(c.File))
	}
	user, err := os.UserConfigDir()
	if err != nil { // A service may have no home.
		user = "/var/lib"
	}
	return append(dirs, filepath.Join(user, "highwater-state"))
}

// tuneGC lets the heap grow to five times its live size, unless GOGC is set. Payloads are off-heap, so the live heap
// is small, and at the default setting a small request would cost more in garbage collection than in decoding.
func tuneGC() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}
