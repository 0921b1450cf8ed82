package broker

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// levelGate records the finalized feature level in the data directory before any shard learns of it. Stores open
// before the metadata is known, and an older release would take a newer journal entry for corruption.
type levelGate struct {
	supported event.Level
	saving    event.Level // the last level passed to the store
}

func (g *levelGate) refusal(finalized event.Level) string {
	return fmt.Sprintf("the cluster is finalized at %s %d, but this release supports only %d. Start the newer release",
		event.LevelFeature, finalized, g.supported)
}

// adoptLevel starts saving a new level, or halts if it is not supported. It reports whether it did either.
func (mm *metadataManager) adoptLevel(out *event.Buf) bool {
	switch level := mm.image.Level(); {
	case level > mm.level.supported:
		mm.halt(event.HaltRefused, mm.level.refusal(level), out)
	case level > max(mm.level.saving, mm.store.DurableLevel(), event.BaseLevel):
		mm.level.saving = level
		mm.store.SaveHard(func(hard *store.HardState) { hard.Level = level }, out)
	default:
		return false
	}
	return true
}

// levelDurable reports whether the image's level allows it to be published.
func (mm *metadataManager) levelDurable() bool {
	if mutant.Enabled(mutant.LevelUnsaved) {
		return true
	}
	return mm.image.Level() <= max(mm.store.DurableLevel(), event.BaseLevel)
}
