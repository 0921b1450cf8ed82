package event

import "strconv"

// Level is a level of LevelFeature. The cluster's finalized level determines which disk formats, metadata records and
// inter-broker messages may be written, so that brokers of two releases can run together (KIP-584). It never decreases.
type Level int16

// LevelFeature is the name of the feature in ApiVersions, UpdateFeatures and broker registrations.
const LevelFeature = "highwater.version"

// Feature levels. core/testdata/levels.txt lists what each one adds.
const (
	Level1   Level = 1 // also the level of a cluster or broker that states none
	Level2   Level = 2
	Level3   Level = 3
	MaxLevel       = Level3 // the newest level that this release supports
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
	return Level1
}
