package metadata

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// API keys of the records whose bodies have generated codecs. They are far above Kafka's.
const (
	keyMirror = 10_030
	keyOrigin = 10_031
	keyBackup = 10_032
)

// MirrorRecord creates, changes or removes a mirror.
type MirrorRecord event.MirrorChange

// OriginRecord sets the origin of a topic.
type OriginRecord event.TopicOrigin

// BackupRecord replaces the status of backups.
type BackupRecord event.BackupStatus

func (e *Edit) changeMirror(r *MirrorRecord) error {
	old, found := e.im.Mirror(r.Name)
	if !found && r.Definition == nil {
		return fmt.Errorf("mirror %q does not exist", r.Name)
	}
	next := old
	if r.Definition != nil {
		next = NewMirror(r.Name, *r.Definition)
	}
	next.Status = *cmp.Or(r.Status, &old.Status)
	next.Owned = *cmp.Or(r.Owned, &old.Owned)
	if r.Remove {
		e.im.mirrors.remove(e.token, r.Name)
	} else {
		e.im.mirrors.put(e.token, r.Name, &next)
	}

	if r.Remove || next.State != old.State { // Assignments carry the mirror role.
		for _, t := range slices.Collect(e.im.StoredTopics()) {
			switch {
			case t.origin == nil || t.origin.Mirror != r.Name:
			case r.Promotion > 0 && t.origin.MirrorID == old.ID:
				e.promoteTopic(t.ID, r.Promotion)
			default:
				e.touch(t)
			}
		}
	}
	return nil
}

func (e *Edit) setOrigin(r *OriginRecord) error {
	old := e.im.StoredTopic(r.Topic)
	if old == nil {
		return fmt.Errorf("an origin refers to the unknown topic ID %s", r.Topic)
	}
	if old.origin == nil {
		e.im.copies++
	}
	t := *old
	t.origin = new(r.Origin)
	t.Copy = cmp.Or(r.Copy, old.Copy)
	e.putTopic(&t)
	e.touch(&t)
	if r.Promotion > 0 {
		e.promoteTopic(t.ID, r.Promotion)
	}
	return nil
}

// records returns the records of m for a snapshot. Each part has its own, because only that is known to fit in a batch.
func (m *Mirror) records() []Record {
	return []Record{
		&MirrorRecord{Name: m.Name, Definition: &m.MirrorDefinition},
		&MirrorRecord{Name: m.Name, Status: &m.Status},
		&MirrorRecord{Name: m.Name, Owned: &m.Owned},
	}
}

func (*MirrorRecord) apiKey() int16                    { return keyMirror }
func (*MirrorRecord) version() int16                   { return 0 }
func (m *MirrorRecord) encode(w *wire.Writer, _ int16) { w.Struct((*event.MirrorChange)(m)) }
func (m *MirrorRecord) decode(r *wire.Reader, _ int16) { r.Struct((*event.MirrorChange)(m)) }

func (*OriginRecord) apiKey() int16                    { return keyOrigin }
func (*OriginRecord) version() int16                   { return 0 }
func (m *OriginRecord) encode(w *wire.Writer, _ int16) { w.Struct((*event.TopicOrigin)(m)) }
func (m *OriginRecord) decode(r *wire.Reader, _ int16) { r.Struct((*event.TopicOrigin)(m)) }

func (*BackupRecord) apiKey() int16                    { return keyBackup }
func (*BackupRecord) version() int16                   { return 0 }
func (m *BackupRecord) encode(w *wire.Writer, _ int16) { w.Struct((*event.BackupStatus)(m)) }
func (m *BackupRecord) decode(r *wire.Reader, _ int16) { r.Struct((*event.BackupStatus)(m)) }
