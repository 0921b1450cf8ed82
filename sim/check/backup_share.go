package check

import (
	"encoding/binary"
	"slices"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

// asShareStart decodes a record of the offsets topic that stores or deletes the state of a share group. start is
// negative if the group has none.
func (r *loggedRecord) asShareStart() (group string, tp event.TP, start int64, ok bool) {
	const keyType, groupAt, partitionBytes, startAt = 20_000, 2 + 2, 16 + 4, 2 + 4 + 8 + 8
	if len(r.key) < groupAt+partitionBytes || binary.BigEndian.Uint16(r.key) != keyType {
		return "", tp, 0, false
	}
	end := len(r.key) - partitionBytes
	tp = event.TP{Topic: event.UUID(r.key[end:]), Partition: int32(binary.BigEndian.Uint32(r.key[end+16:]))}
	start = -1
	if r.value != nil {
		start = int64(binary.BigEndian.Uint64(r.value[startAt:]))
	}
	return string(r.key[groupAt:end]), tp, start, true
}

// checkShareOffsets checks that each share group is restored with a start offset that it had in the cut, and with none
// that it had left before the backup began. log is one partition of the offsets topic.
func (r *restore) checkShareOffsets(log *committedLog) {
	explained := map[string]bool{} // by key
	for i := range slices.Backward(log.records) {
		rec := &log.records[i]
		group, tp, start, ok := rec.asShareStart()
		if !ok || explained[string(rec.key)] || r.logs[r.history.logs[tp]] == nil {
			continue
		}
		got := backup.Offset{Offset: -1, Position: -1}
		for _, o := range r.snapshot.Offsets {
			if o.Share && o.Group == group && o.TopicID == tp.Topic && o.Partition == tp.Partition {
				got = o
			}
		}
		matches := r.has(log, rec) && got.Offset == start
		explained[string(rec.key)] = matches
		if !matches && (r.isRequired(log, rec) || got.Position == rec.offset) {
			r.report(property.BackupOffsets, []*committedLog{log},
				"share group %s starts at offset %d of %s, but at %d by the record at offset %d of %s",
				group, got.Offset, tp, start, rec.offset, log.partition)
			return
		}
	}
}
