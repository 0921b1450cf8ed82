package metadata

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Builds before the first release stored mirrors, origins, checkpoints and the status of backups as text. This file
// alone knows that form. It converts each value as it is read, and nothing writes the form any more.

// The config resource types of those builds.
const (
	formerMirror int8 = 96
	formerBackup int8 = 97
	formerTrash  int8 = 112
)

// CheckFormerResource returns the error for a request from a command of those builds, or the zero Failure. The command
// would take the usual response for an unknown type or key to mean that there is no such mirror, trash or origin.
func CheckFormerResource(kind int8, keys ...string) event.Failure {
	isFormer := kind == formerMirror || kind == formerBackup || kind == formerTrash
	if !isFormer && !slices.Contains(keys, "mirror.promoted.origin") {
		return event.Failure{}
	}
	return event.Failure{
		Code: event.CodeUnsupportedVersion,
		Reason: "This highwater command is older than the broker, and cannot work with its mirrors, backups or " +
			"deleted topics: use the command of the broker's release.",
	}
}

// convertConfig returns the record that has the effect of r on im. That is r itself for a real config.
func convertConfig(im *Image, r *ConfigRecord) Record {
	switch {
	case r.Type == formerMirror:
		return convertMirror(im, r)
	case r.Type == formerBackup && r.Key == "backup.completed.ms":
		return &BackupRecord{AttemptedMs: im.backup.AttemptedMs, CompletedMs: formerNumber(r.Value)}
	case r.Type == formerBackup:
		return &BackupRecord{AttemptedMs: formerNumber(r.Value), CompletedMs: im.backup.CompletedMs}
	case r.Type == event.ResourceTopic && r.Key == OriginConfig:
		t := cmp.Or(im.TopicNamed(r.Name), im.DeletedTopic(r.Name))
		if origin, ok := ConvertOrigin(r.Value); ok && t != nil {
			return &OriginRecord{Topic: t.ID, Origin: origin}
		}
	}
	return r
}

// ConvertOrigin decodes a value of OriginConfig, if that has the former form.
func ConvertOrigin(text string) (_ event.Origin, ok bool) {
	f := strings.SplitN(text, " ", 5)
	if len(f) < 5 {
		return event.Origin{}, false
	}
	return event.Origin{
		Mirror: f[0], MirrorID: formerNumber(f[1]), Topic: formerID(f[2]), CreatedMs: formerNumber(f[3]),
		Clusters: strings.Split(f[4], ","),
	}, true
}

func convertMirror(im *Image, r *ConfigRecord) Record {
	m, found := im.Mirror(r.Name)
	if r.Null && !found { // A deletion had a record for each key, and that for the ID has removed the mirror.
		return &NoOpRecord{}
	}
	lines := strings.FieldsFunc(r.Value, func(c rune) bool { return c == '\n' })
	switch r.Key {
	case "id":
		m.ID = formerNumber(r.Value)
	case "revision":
		m.Revision = formerNumber(r.Value)
	case "state":
		m.State = r.Value
	case "status.revision":
		m.Status.Revision = formerNumber(r.Value)
	case "status.problems":
		m.Status.Problems = lines
	case "status.notes":
		m.Status.Notes = lines
	case "status.waiting":
		m.Status.Waiting = r.Value
	case "status.copied":
		m.Status.Copied = r.Value
	case "status.owned.0", "status.owned.1", "status.owned.2", "status.owned.3":
		m.Owned = replaceOwnedPart(m.Owned, int(r.Key[len(r.Key)-1]-'0'), r.Value)
	default:
		m.Configs = WithConfig(m.Configs, event.ConfigEntry{Key: r.Key, Value: r.Value, Null: r.Null})
	}
	return &MirrorRecord{
		Name: r.Name, Definition: &m.MirrorDefinition, Status: &m.Status, Owned: &m.Owned,
		Remove: r.Key == "id" && r.Null,
	}
}

// replaceOwnedPart replaces one of the parts that Mirror.Owned was cut into. They were written in ascending order, and
// the first that was not full ended the value.
func replaceOwnedPart(owned string, index int, part string) string {
	const full = 1<<15 - 1
	switch start := index * full; {
	case start > len(owned):
		return owned
	case len(part) < full:
		return owned[:start] + part
	default:
		return owned[:start] + part + owned[min(start+full, len(owned)):]
	}
}

// ConvertCheckpoint decodes the metadata of a committed offset, if that is a checkpoint in the former form.
func ConvertCheckpoint(text string) (c event.MirrorCheckpoint, ok bool) {
	line, reason, _ := strings.Cut(text, "\n")
	f := strings.Fields(line)
	if len(f) < 17 || f[0] != "1" {
		return c, false
	}
	number := func(i int) int64 { return formerNumber(f[i]) }
	isSet := func(i int) bool { return f[i] == "true" }
	c = event.MirrorCheckpoint{
		Topic: formerID(f[1]), Revision: number(2), Epoch: int32(number(3)), SourceEnd: number(4),
		Started: isSet(5), Paused: isSet(6), Settled: isSet(7), Drained: isSet(8), Open: isSet(9),
		Skipped: event.SkippedOffsets{From: number(11), To: number(12)},
		SafeMs:  number(13), SyncedMs: number(14), WrittenMs: number(15), State: f[16], Reason: reason,
	}
	for _, optional := range f[17:] {
		switch key, value, _ := strings.Cut(optional, "="); key {
		case "floor":
			c.Floor = int32(formerNumber(value))
		case "clean":
			c.Clean = formerNumber(value)
		}
	}
	switch {
	case c.State != "stopped":
	case isSet(10):
		c.Cause = event.StopDeleted
	case strings.HasPrefix(reason, "the source has compacted"):
		c.Cause = event.StopCompacted
	case strings.HasPrefix(reason, "the source topic was recreated"):
		c.Cause = event.StopRecreated
	case strings.HasSuffix(reason, "is too large"), strings.HasPrefix(reason, "the source's batch"):
		c.Cause = event.StopTooLarge
	default:
		c.Cause = event.StopDiverged
	}
	return c, true
}

func formerNumber(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64) // The writer has validated it, and a deleted value is 0.
	return n
}

func formerID(text string) (id event.UUID) {
	p, _ := hex.DecodeString(text) // The writer has validated it.
	copy(id[:], p)
	return id
}
