package metadata

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Failback asks the controller to truncate an existing topic, and to make it a copy of another (ADR 0082).
type Failback struct {
	Topic  event.UUID
	Origin Origin // the controller sets its Mirror and MirrorID
	// Partitions has one element for each partition. Its Epoch must follow the partition's current leader epoch.
	Partitions []event.Truncation
}

const truncationFormat = "%d %d %d %d"

// String returns the value for the topic's key in a mirror; see MirrorTopicPrefix.
func (f *Failback) String() string {
	lines := []string{f.Topic.String(), f.Origin.String()}
	for _, t := range f.Partitions {
		lines = append(lines, fmt.Sprintf(truncationFormat, t.Epoch, t.LastEpoch, t.SourceEpoch, t.Offset))
	}
	return strings.Join(lines, "\n")
}

// ParseFailback reverses Failback.String.
func ParseFailback(text string) (f Failback, ok bool) {
	lines := strings.Split(text, "\n")
	if len(lines) < 2 || len(lines[0]) != 2*len(f.Topic) {
		return f, false
	}
	if _, err := hex.Decode(f.Topic[:], []byte(lines[0])); err != nil {
		return f, false
	}
	for _, line := range lines[2:] {
		var t event.Truncation
		_, err := fmt.Sscanf(line, truncationFormat, &t.Epoch, &t.LastEpoch, &t.SourceEpoch, &t.Offset)
		if err != nil || t.Offset < 0 {
			return f, false
		}
		f.Partitions = append(f.Partitions, t)
	}
	f.Origin, ok = ParseOrigin(lines[1])
	return f, ok && len(lines[1]) <= MaxMirrorValue/2
}
