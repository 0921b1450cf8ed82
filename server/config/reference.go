package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/metadata"
)

// Reference returns the documentation of all broker, topic and group keys as Markdown.
func Reference() string {
	var b strings.Builder
	row := func(cells ...string) {
		for _, cell := range cells {
			b.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`) + " ")
		}
		b.WriteString("|\n")
	}
	section := func(title, text string, columns ...string) {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n", title, text)
		row(columns...)
		b.WriteString(strings.Repeat("|---", len(columns)) + "|\n")
	}
	code := func(items ...string) string { return strings.ReplaceAll("`"+strings.Join(items, "`, `")+"`", "``", "") }
	// The declared default of these two keys holds only for a quorum of fewer than three voters.
	byDefault := func(name, value string) string {
		if name == metadata.DefaultReplicas || name == metadata.MinInsyncReplicas {
			return "auto"
		}
		return code(value)
	}

	b.WriteString("# Configuration reference\n\nThis is the output of `highwater config reference`. " +
		"Regenerate it with `go test ./server/config -update`.\n")
	section("Broker keys", "A dynamic key can also be changed at run time, for one broker or all.",
		"Key", "Type", "Default", "Dynamic", "Description")
	keys := Keys()
	slices.SortFunc(keys, func(a, b Key) int { return strings.Compare(a.Name, b.Name) })
	for _, k := range keys {
		row(code(k.Name), k.Type, byDefault(k.Name, k.Default), map[bool]string{false: "yes"}[k.Restart], k.Doc)
	}
	overrides := func(title string, defs []metadata.ConfigDef) {
		section(title, "The broker key supplies the default.", "Key", "Type", "Default", "Broker key", "Description")
		for _, d := range defs {
			row(code(d.Name), typeName(&d), byDefault(d.Name, d.Default), code(d.Broker), d.Doc)
		}
	}
	overrides("Topic keys", metadata.TopicConfigs())
	overrides("Group keys", metadata.GroupConfigs())
	section("Other keys of Kafka", "A `*` stands for any text. Keys that are listed above do not count.",
		"Keys", "Result", "Reason")
	for _, k := range kafkaKeys {
		result := "Warning"
		if k.strict {
			result = strings.TrimSuffix("Error, unless empty or "+code(k.harmless...), " or ")
		}
		if k.refused != nil {
			result = "Error if " + code(k.refused...)
		}
		row(code(k.names...), result, k.reason)
	}
	return b.String()
}
