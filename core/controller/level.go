package controller

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// checkLevelUpdate allows a level that every registered broker supports, including those that are down.
func checkLevelUpdate(im *metadata.Image, u *event.FeatureUpdate) *rejection {
	const code = event.CodeInvalidUpdateVersion
	level := event.Level(u.Level)
	forTests := level == event.TestLevel && im.BrokerCount() > 0 // The brokers' registrations decide.
	switch {
	case u.Mode < event.FeatureUpgrade || u.Mode > event.FeatureUnsafeDowngrade:
		return reject(event.CodeInvalidRequest, "Upgrade type %d of feature %s is unknown.", u.Mode, u.Name)
	case level < im.Level():
		return reject(code, "Feature %s is finalized at level %d and cannot be lowered.", u.Name, im.Level())
	case level > im.Level() && u.Mode != event.FeatureUpgrade:
		return reject(code, "Feature %s is at level %d: level %d is not a downgrade.", u.Name, im.Level(), level)
	case level > event.MaxLevel && !forTests:
		return reject(code, "Feature %s cannot have level %d: the active controller supports up to %d.",
			u.Name, level, event.MaxLevel)
	}
	for b := range im.Brokers() {
		if mutant.Enabled(mutant.FinalizeIgnoresBrokers) {
			break
		}
		if supported := event.SupportedLevel(b.Features); supported < level {
			return reject(code, "Broker %d supports %s up to level %d, not %d. Upgrade or unregister it first.",
				b.Node, u.Name, supported, level)
		}
	}
	return nil
}

// checkRecordLevels rejects records that a broker at the finalized level would not understand.
func checkRecordLevels(im *metadata.Image, records []metadata.Record) *rejection {
	for _, r := range records {
		if level := metadata.RequiredLevel(r); level > im.Level() {
			return reject(event.CodeUnsupportedVersion, "%s", level.Required("this request"))
		}
	}
	return nil
}
