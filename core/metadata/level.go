package metadata

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Level returns the cluster's finalized feature level. A log may begin with the records of lower levels than
// event.BaseLevel, which has all their formats.
func (im *Image) Level() event.Level {
	return max(event.BaseLevel, im.level)
}

// LevelRecord returns the record that finalizes l.
func LevelRecord(l event.Level) Record {
	return &FeatureLevelRecord{Name: event.LevelFeature, Level: int16(l)}
}

// version 1 has the layout of version 0. It marks the feature that Kafka does not have.
func (r *FeatureLevelRecord) version() int16 {
	if r.Name == event.LevelFeature {
		return 1
	}
	return 0
}

// RequiredLevel returns the lowest feature level at which every broker understands r.
func RequiredLevel(r Record) event.Level {
	return SchemaLevel(r.apiKey(), r.version())
}

// SchemaLevel returns the feature level that introduced a version of a record schema.
func SchemaLevel(key, _ int16) event.Level {
	if key == keyTest {
		return event.TestLevel
	}
	return event.BaseLevel
}

// TestRecord is the record that event.TestLevel adds. It follows each registration, and changes nothing.
type TestRecord struct{ NoOpRecord }

const keyTest = 32000

func (*TestRecord) apiKey() int16 { return keyTest }

// DynamicConfigs returns the topic, group, client metrics and broker configs that the metadata log can hold.
func DynamicConfigs() []ConfigDef {
	defs := slices.Concat(groupConfigs(), topicConfigs, ClientMetricsConfigs(), tlsFileConfigs())
	defs = append(defs, *implicitConfigsDef())
	for _, d := range brokerTable {
		if !d.Static {
			defs = append(defs, d)
		}
	}
	return defs
}
