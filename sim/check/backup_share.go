package check

import (
	"slices"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check/committed"
)

// checkShareOffsets checks that each share group is restored with a start offset that it had in the cut, and with none
// that it had left before the backup began. log is one partition of the offsets topic.
func (r *restore) checkShareOffsets(log *committed.Log) {
	explained := map[string]bool{} // by key
	for i := range slices.Backward(log.Records) {
		rec := &log.Records[i]
		group, tp, start, ok := rec.AsShareStart()
		if !ok || explained[string(rec.Key)] || r.logs[r.history.Logs[tp]] == nil {
			continue
		}
		got := backup.Offset{Offset: -1, Position: -1}
		for _, o := range r.snapshot.Offsets {
			if o.Share && o.Group == group && o.TopicID == tp.Topic && o.Partition == tp.Partition {
				got = o
			}
		}
		matches := r.has(log, rec) && got.Offset == start
		explained[string(rec.Key)] = matches
		if !matches && (r.isRequired(log, rec) || got.Position == rec.Offset) {
			r.report(property.BackupOffsets, []*committed.Log{log},
				"share group %s starts at offset %d of %s, but at %d by the record at offset %d of %s",
				group, got.Offset, tp, start, rec.Offset, log.Partition)
			return
		}
	}
}
