package event

import "strconv"

// Level is a level of LevelFeature. The cluster's finalized level determines which disk formats, metadata records and
// inter-broker messages may be written, so that brokers of two releases can run together (KIP-584). It never decreases.
type Level int16

// LevelFeature is the name of the feature in ApiVersions, UpdateFeatures and broker registrations.
const LevelFeature = "highwater.version"

// Feature levels. core/testdata/levels.txt lists what each one adds.
const (
	BaseLevel Level = 3         // the oldest level that this release supports
	MaxLevel        = BaseLevel // the newest, at which a new cluster starts
	// TestLevel stands for the level of a later release. A broker supports it only if broker.Config.MaxLevel says so,
	// which only tests and the simulator set. Its number and its formats are far from those that a release will use.
	TestLevel Level = 1000
)

// Required returns the error message for using what, such as "tiered storage", before l is finalized.
func (l Level) Required(what string) string {
	return "Cannot use " + what + " below " + LevelFeature + " " + strconv.Itoa(int(l)) +
		". Upgrade every broker, then run: highwater cluster finalize"
}

// SupportedLevel returns the newest level that a broker with the given features supports.
func SupportedLevel(features []Feature) Level {
	for _, f := range features {
		if f.Name == LevelFeature {
			return Level(f.Max)
		}
	}
	return BaseLevel
}
