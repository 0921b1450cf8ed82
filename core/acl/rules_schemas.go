package acl

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// schemaContext checks a topic config. The ACLs of a topic apply to its subjects in the context that it names, so
// naming one requires the permission to configure those subjects, or all contexts.
func (a access) schemaContext(topic, key, value string) event.Failure {
	if key != metadata.SchemaContextConfig {
		return event.Failure{}
	}
	prefix := metadata.SubjectPrefix(value)
	if prefix == "" || a.mayOnCluster(event.ACLAlterConfigs) {
		return event.Failure{}
	}
	return a.topic(event.ACLAlterConfigs, prefix+topic)
}

// schemaContextIn checks the configs with which a topic gets its name.
func (a access) schemaContextIn(topic string, configs []event.ConfigEntry) event.Failure {
	for _, c := range configs {
		if f := a.schemaContext(topic, c.Key, c.Value); f.Code != event.CodeNone {
			return f
		}
	}
	return event.Failure{}
}

// schemaContextChange checks the changes to a resource's configs. Tools repeat the present values, which needs nothing.
func (a access) schemaContextChange(r *event.ConfigAlteration) event.Failure {
	for _, op := range r.Ops {
		if r.Type != event.ResourceTopic || op.Op == event.ConfigDelete ||
			op.Value == a.image.Override(r.Type, r.Name, op.Key) {
			continue
		}
		if f := a.schemaContext(r.Name, op.Key, op.Value); f.Code != event.CodeNone {
			return f
		}
	}
	return event.Failure{}
}
