package metadata

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// SchemasTopic stores the schema registry. It is not _schemas, so that an external registry can use the same cluster.
const SchemasTopic = "__schemas"

// SchemasTopicDefinition returns how SchemasTopic is created, given the size of the metadata quorum.
func (im *Image) SchemasTopicDefinition(voters int) event.CreateTopic {
	return event.CreateTopic{
		Name: SchemasTopic, Partitions: 1, Replicas: int16(im.InitialInternalReplicas(voters)),
		Configs: []event.ConfigEntry{
			{Key: "cleanup.policy", Value: "compact"},
			{Key: "delete.retention.ms", Value: "86400000"},
			{Key: "max.message.bytes", Value: "3000000"},
			{Key: "segment.bytes", Value: "16777216"},
			{Key: "unclean.leader.election.enable", Value: "false"}, // a truncated log would assign IDs again
		},
	}
}

// Subject name strategies, as Confluent's serializers name them.
const (
	TopicNameStrategy       = "TopicNameStrategy"
	RecordNameStrategy      = "RecordNameStrategy"
	TopicRecordNameStrategy = "TopicRecordNameStrategy"

	strategyPackage = "io.confluent.kafka.serializers.subject."
)

// SchemaValidation is what a topic requires of new records. The zero value requires nothing.
type SchemaValidation struct {
	Key, Value string // the subject name strategy, or "" if that part is not validated
	Payload    bool   // validate the whole payload, and not only the schema ID
	Context    string // as Image.SchemaContext returns it
}

// SchemaValidation returns the settings of the named topic.
func (im *Image) SchemaValidation(topic string) SchemaValidation {
	set := im.Configs(event.ResourceTopic, topic)
	strategy := func(enable, name string) string {
		if on, _ := valueOf(set, enable); on != "true" {
			return ""
		}
		class, _ := valueOf(set, name)
		return cmp.Or(strings.TrimPrefix(class, strategyPackage), TopicNameStrategy)
	}
	v := SchemaValidation{
		Key:   strategy("confluent.key.schema.validation", "confluent.key.subject.name.strategy"),
		Value: strategy("confluent.value.schema.validation", "confluent.value.subject.name.strategy"),
	}
	if v != (SchemaValidation{}) {
		mode, _ := valueOf(set, "schema.validation.mode")
		v.Payload = mode == "payload"
		v.Context = im.SchemaContext(topic)
	}
	return v
}

// SchemaContextConfig is the topic config that names the context of the topic's schemas.
const SchemaContextConfig = "confluent.schema.validation.context.name"

// checkSchemaContext returns why a value of SchemaContextConfig names no context that can have schemas, or "".
func checkSchemaContext(key, value string) string {
	name := strings.TrimPrefix(strings.Trim(value, ":"), ".")
	if key == SchemaContextConfig && (strings.Contains(name, ":") || name == "*" || name == "__GLOBAL") {
		return fmt.Sprintf("Invalid value %q for configuration %s: name one context, such as .prod, without a "+
			"subject.", value, key)
	}
	return ""
}

// SchemaContext returns the name of the context that has a topic's schemas, such as ".prod", or "" for the default one.
func (im *Image) SchemaContext(topic string) string {
	name, _ := valueOf(im.Configs(event.ResourceTopic, topic), SchemaContextConfig)
	if name == "default" {
		return ""
	}
	return name
}

// SubjectPrefix returns what precedes the subjects of the context that a value of SchemaContextConfig names, such as
// ":.prod:", or "" for the default context.
func SubjectPrefix(value string) string {
	value = strings.TrimSpace(value)
	name := strings.TrimPrefix(strings.Trim(value, ":"), ".")
	if name == "" || value == "default" {
		return ""
	}
	return ":." + name + ":"
}

func schemaValidationConfig(part string) ConfigDef {
	return ConfigDef{
		Name: "confluent." + part + ".schema.validation", Type: event.ConfigTypeBoolean, Default: "false",
		Doc: "Whether the " + part + " of a new record must name a schema that is registered for the topic.",
	}
}

func subjectStrategyConfig(part string) ConfigDef {
	return ConfigDef{
		Name: "confluent." + part + ".subject.name.strategy", Type: event.ConfigTypeString,
		Default: strategyPackage + TopicNameStrategy,
		Rule: oneOf(TopicNameStrategy, RecordNameStrategy, TopicRecordNameStrategy, strategyPackage+TopicNameStrategy,
			strategyPackage+RecordNameStrategy, strategyPackage+TopicRecordNameStrategy),
		Doc: "How schema validation derives the subject of a record's " + part + ".",
	}
}
