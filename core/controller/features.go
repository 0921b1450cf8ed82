package controller

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// UpdateFeatures finalizes feature levels atomically (KIP-584). Kafka's features have one level each, and of those
// only metadata.version is stored.
func (c *Controller) UpdateFeatures(
	im *metadata.Image, req *event.UpdateFeatures,
) ([]metadata.Record, *event.AdminReply) {
	var records []metadata.Record
	for i, u := range req.Updates {
		rej := checkFeature(im, &u)
		for _, before := range req.Updates[:i] {
			if before.Name == u.Name {
				rej = reject(event.CodeInvalidRequest, "Feature %q is named twice.", u.Name)
			}
		}
		if rej != nil {
			return nil, &event.AdminReply{Code: rej.code, Reason: rej.reason}
		}
		if u.Name == event.LevelFeature && event.Level(u.Level) > im.Level() {
			records = append(records, metadata.LevelRecord(event.Level(u.Level)))
		}
		if u.Name == metadata.VersionFeature && im.FeatureLevel(u.Name) != u.Level {
			records = append(records, &metadata.FeatureLevelRecord{Name: u.Name, Level: u.Level})
		}
	}
	if len(req.Updates) == 0 {
		return nil, &event.AdminReply{Code: event.CodeInvalidRequest, Reason: "No feature updates were specified."}
	}
	if req.ValidateOnly {
		records = nil
	}
	return records, &event.AdminReply{}
}

func checkFeature(im *metadata.Image, u *event.FeatureUpdate) *rejection {
	if u.Name == event.LevelFeature {
		return checkLevelUpdate(im, u)
	}
	for _, f := range event.FixedFeatures() {
		if f.Name != u.Name || f.Name == metadata.VersionFeature {
			continue
		}
		if u.Level != f.Max {
			return reject(event.CodeInvalidUpdateVersion, "Feature %s is fixed at level %d.", f.Name, f.Max)
		}
		return nil
	}
	current := im.FeatureLevel(u.Name)
	switch {
	case u.Name != metadata.VersionFeature:
		return reject(event.CodeInvalidUpdateVersion, "Feature %q is unknown.", u.Name)
	case u.Mode < event.FeatureUpgrade || u.Mode > event.FeatureUnsafeDowngrade:
		return reject(event.CodeInvalidRequest, "Upgrade type %d of feature %s is unknown.", u.Mode, u.Name)
	case u.Level < metadata.MinVersion || u.Level > metadata.MaxVersion:
		return reject(event.CodeInvalidUpdateVersion,
			"Feature %s cannot have level %d: this version supports %d to %d.", u.Name, u.Level,
			metadata.MinVersion, metadata.MaxVersion)
	case u.Level < current && u.Mode == event.FeatureUpgrade:
		return reject(event.CodeInvalidUpdateVersion,
			"Feature %s is at level %d: request a downgrade to lower it to %d.", u.Name, current, u.Level)
	case u.Level > current && u.Mode != event.FeatureUpgrade:
		return reject(event.CodeInvalidUpdateVersion, "Feature %s is at level %d: level %d is not a downgrade.",
			u.Name, current, u.Level)
	}
	for b := range im.Brokers() {
		for _, f := range b.Features {
			if f.Name == u.Name && (u.Level < f.Min || u.Level > f.Max) {
				return reject(event.CodeInvalidUpdateVersion,
					"Broker %d supports levels %d to %d of feature %s, not %d.", b.Node, f.Min, f.Max, u.Name, u.Level)
			}
		}
	}
	return nil
}
