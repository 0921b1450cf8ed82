package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/clusterstate"
	"github.com/highwater-log/highwater/server/admin"
)

const retentionMs = "retention.ms"

// checkRetention refuses topics whose retention could delete restored records at once, unless the operator has chosen
// that limit or the restore has begun. It notes those that it lets pass, and the limits that the restore raises.
func (x *restoration) checkRetention(now time.Time, begun bool) error {
	var refused []string
	for _, t := range x.topics {
		const key = backup.RetentionBytes
		if limit, raised := t.source.RetentionLimit(); raised && x.options.Configs[key] == "" {
			x.note("topic %s gets %s=%d, because its backup also has replaced or deleted records; set it back to %s "+
				"once those are compacted or no longer needed",
				t.name, key, limit, cmp.Or(t.source.Configs[key], t.source.Inherited[key]))
		}
		for _, key := range t.exceededLimits(now) {
			if _, chosen := x.options.Configs[key]; chosen || begun || x.options.AllowExpiry {
				x.note("topic %s has records beyond its %s (%s), which the cluster deletes soon",
					t.name, key, t.config(key))
			} else {
				refused = append(refused, fmt.Sprintf("%s=%s of topic %s", key, t.config(key), t.name))
			}
		}
	}
	if len(refused) > 0 {
		return fmt.Errorf("%w: the backup has records beyond %s; nothing was changed",
			admin.ErrWouldExpire, clusterstate.List(refused))
	}
	return nil
}

// config returns the value that a config has after the restore.
func (t *targetTopic) config(key string) string {
	return cmp.Or(t.configs[key], t.source.Inherited[key], t.defaults[key])
}

// exceededLimits returns the keys of the retention limits that a log of t exceeds. Whether the cluster then deletes
// records also depends on where it ends their segments.
func (t *targetTopic) exceededLimits(now time.Time) (keys []string) {
	check := func(key string, exceeds func(l *backup.Log, limit int64) bool) {
		limit, err := strconv.ParseInt(t.config(key), 10, 64)
		if err == nil && limit >= 0 && slices.ContainsFunc(t.source.Logs, func(l *backup.Log) bool {
			return len(l.Chunks) > 0 && l.Start < l.Cut.End && exceeds(l, limit)
		}) {
			keys = append(keys, key)
		}
	}
	if !strings.Contains(t.config("cleanup.policy"), "delete") {
		return nil
	}
	check(retentionMs, func(l *backup.Log, ms int64) bool {
		first := &l.Chunks[0] // Retention deletes only from the start of a log.
		oldest := first.MaxTimestamp
		if first.MinTimestamp > 0 {
			oldest = first.MinTimestamp
		}
		return oldest >= 0 && oldest < now.UnixMilli()-ms
	})
	check(backup.RetentionBytes, func(l *backup.Log, bytes int64) bool { return l.Bytes() > bytes })
	return keys
}
