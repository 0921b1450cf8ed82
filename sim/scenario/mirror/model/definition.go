package model

import (
	"fmt"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// configs are those of one resource, by key.
type configs map[string]string

func configsOf(entries []event.ConfigEntry) configs {
	found := configs{}
	for _, entry := range entries {
		found[entry.Key] = entry.Value
	}
	return found
}

// String lists the configs in the order of their keys.
func (c configs) String() string { return fmt.Sprintf("%.200q", map[string]string(c)) }

// text returns the value of a key, or fallback if it is not set.
func (c configs) text(key, fallback string) string {
	if value, isSet := c[key]; isSet {
		return value
	}
	return fallback
}

func (c configs) number(key string, fallback int64) int64 {
	if n, err := strconv.ParseInt(c[key], 10, 64); err == nil {
		return n
	}
	return fallback
}

// definition is a mirror as an operator has defined it. Its state is "" if it does not exist.
type definition struct {
	configs
	name, state  string
	id, revision int64
}

func definitionOf(im *metadata.Image, name string) definition {
	m, _ := im.Mirror(name)
	return definition{configs: configsOf(m.Configs), name: name, state: m.State, id: m.ID, revision: m.Revision}
}

func (d *definition) exists() bool   { return d.state != "" }
func (d *definition) paused() bool   { return d.state == metadata.MirrorPaused }
func (d *definition) promoted() bool { return d.state == metadata.MirrorPromoted }

// copiesAccess reports whether the mirror copies users, ACLs, quotas or schemas.
func (d *definition) copiesAccess() bool {
	return d.configs[metadata.MirrorCopy] != "" || d.configs[metadata.MirrorRegistry] != ""
}

// memberID returns the member ID of the commits of this revision.
func (d *definition) memberID() string {
	return "__mirror " + d.name + " " + strconv.FormatInt(d.revision, 10)
}

// owns reports whether the mirror has created the named topic, which has not been promoted on its own.
func (d *definition) owns(im *metadata.Image, topic string) bool {
	origin := originOf(im, topic)
	return origin.Mirror == d.name && origin.MirrorID == d.id
}

func (d *definition) topics(im *metadata.Image) (owned []*metadata.Topic) {
	for t := range im.Topics() {
		if d.owns(im, t.Name) {
			owned = append(owned, t)
		}
	}
	return owned
}

// originOf returns the zero value for a topic that no mirror has created.
func originOf(im *metadata.Image, topic string) event.Origin {
	origin, _ := im.Origin(topic)
	return origin
}

// isActive reports whether origin names a mirror that still writes its topics.
func isActive(im *metadata.Image, origin event.Origin) bool {
	d := definitionOf(im, origin.Mirror)
	return d.exists() && d.id == origin.MirrorID && !d.promoted()
}

func isMirrored(im *metadata.Image, topic string) bool { return isActive(im, originOf(im, topic)) }
