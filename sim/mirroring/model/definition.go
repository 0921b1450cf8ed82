package model

import (
	"fmt"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// configs are those of one resource, by key.
type configs map[string]string

func configsOf(im *metadata.Image, kind int8, name string) configs {
	found := configs{}
	for _, entry := range im.Configs(kind, name) {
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

func (c configs) apply(ops []event.ConfigOp) {
	for _, op := range ops {
		if op.Op == event.ConfigDelete {
			delete(c, op.Key)
		} else {
			c[op.Key] = op.Value
		}
	}
}

// definition is a mirror as its configs describe it. They are empty if it does not exist.
type definition struct {
	configs
	name, state  string
	id, revision int64
}

func definitionOf(im *metadata.Image, name string) definition {
	c := configsOf(im, event.ResourceMirror, name)
	return definition{
		configs: c, name: name, state: c[metadata.MirrorState],
		id: c.number(metadata.MirrorID, -1), revision: c.number(metadata.MirrorRevision, -1),
	}
}

func (d *definition) exists() bool   { return len(d.configs) > 0 }
func (d *definition) paused() bool   { return d.state == metadata.MirrorPaused }
func (d *definition) promoted() bool { return d.state == metadata.MirrorPromoted }

// copiesAccess reports whether the mirror copies users, ACLs, quotas or schemas.
func (d *definition) copiesAccess() bool {
	return d.configs[metadata.MirrorCopy] != "" || d.configs[metadata.MirrorRegistry] != ""
}

// memberID returns the member ID of the commits of this revision.
func (d *definition) memberID() string {
	return "__mirror " + d.name + " " + d.text(metadata.MirrorRevision, "0")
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
func originOf(im *metadata.Image, topic string) (origin metadata.Origin) {
	for _, entry := range im.Configs(event.ResourceTopic, topic) {
		if entry.Key == metadata.OriginConfig {
			origin, _ = metadata.ParseOrigin(entry.Value)
		}
	}
	return origin
}

// isActive reports whether origin names a mirror that still writes its topics.
func isActive(im *metadata.Image, origin metadata.Origin) bool {
	d := definitionOf(im, origin.Mirror)
	return d.id == origin.MirrorID && !d.promoted()
}

func isMirrored(im *metadata.Image, topic string) bool { return isActive(im, originOf(im, topic)) }
