package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"pgregory.net/rapid"
)

func set(key, value string) event.ConfigOp {
	return event.ConfigOp{Op: event.ConfigSet, Key: key, Value: value}
}

func unset(key string) event.ConfigOp {
	return event.ConfigOp{Op: event.ConfigDelete, Key: key, Null: true}
}

func topic(ops ...event.ConfigOp) event.ConfigAlteration {
	return event.ConfigAlteration{Type: event.ResourceTopic, Name: "taken.1", Ops: ops}
}

func broker(name string, ops ...event.ConfigOp) event.ConfigAlteration {
	return event.ConfigAlteration{Type: event.ResourceBroker, Name: name, Ops: ops}
}

// configured returns a cluster with topic and broker overrides.
func configured(t interface{ Fatalf(string, ...any) }) *metadata.Image {
	im := cluster(3)
	records, reply := controller().AlterConfigs(im, &event.AlterConfigs{Resources: []event.ConfigAlteration{
		topic(set("retention.ms", "5"), set("segment.bytes", "8192")),
		broker("", set("message.max.bytes", "5000")), broker("1", set("log.segment.bytes", "16384")),
	}})
	for _, r := range reply.Resources {
		if r.Code != event.CodeNone {
			t.Fatalf("%+v", r)
		}
	}
	return Draft(im, records)
}

func TestAlterConfigs_Responses(t *testing.T) {
	for name, c := range map[string]struct {
		r      event.ConfigAlteration
		code   event.Code
		reason string
		want   string // the resource's overrides afterwards
	}{
		"set": {topic(set("max.message.bytes", "777")), 0, "",
			"max.message.bytes=777 retention.ms=5 segment.bytes=8192"},
		"overwrite":              {topic(set("retention.ms", "6")), 0, "", "retention.ms=6 segment.bytes=8192"},
		"same value":             {topic(set("retention.ms", "5")), 0, "", "retention.ms=5 segment.bytes=8192"},
		"delete":                 {topic(unset("retention.ms")), 0, "", "segment.bytes=8192"},
		"delete what is not set": {topic(unset("flush.ms")), 0, "", "retention.ms=5 segment.bytes=8192"},
		"nothing":                {topic(), 0, "", "retention.ms=5 segment.bytes=8192"},
		"all brokers": {broker("", set("min.insync.replicas", "2")), 0, "",
			"message.max.bytes=5000 min.insync.replicas=2"},
		"one broker":    {broker("1", set("log.segment.bytes", "4096")), 0, "", "log.segment.bytes=4096"},
		"unset for all": {broker("", unset("message.max.bytes")), 0, "", ""},
		"unknown": {topic(set("retention.m", "1")), event.CodeInvalidConfig,
			"did you mean retention.ms?", ""},
		"delete of unknown": {topic(unset("retention.m")), event.CodeInvalidConfig, "did you mean retention.ms?",
			""},
		"value": {topic(set("retention.ms", "long")), event.CodeInvalidConfig, "whole number", ""},
		"second value": {topic(set("flush.ms", "1"), set("retention.ms", "-7")), event.CodeInvalidConfig,
			"at least -1", ""},
		"unsupported value": {topic(set("compression.type", "brotli")), event.CodeInvalidConfig,
			"one of", ""},
		"above the batch limit": {topic(set("max.message.bytes", "2000000")), event.CodeInvalidConfig, "write at once",
			""},
		"null": {topic(event.ConfigOp{Key: "retention.ms", Null: true}), event.CodeInvalidRequest,
			"Null value not supported for: retention.ms", ""},
		"append of null": {topic(event.ConfigOp{Op: 2, Key: "cleanup.policy", Null: true}),
			event.CodeInvalidRequest, "Null value", ""},
		"twice": {topic(set("flush.ms", "1"), unset("flush.ms")), event.CodeInvalidRequest,
			"flush.ms is given twice", ""},
		"unknown operation": {topic(event.ConfigOp{Op: 4, Key: "flush.ms"}), event.CodeInvalidRequest,
			"Unknown operation 4", ""},
		"append to a number": {topic(event.ConfigOp{Op: 2, Key: "retention.ms", Value: "1"}),
			event.CodeInvalidConfig, "it is not a list", ""},
		"append to unknown": {topic(event.ConfigOp{Op: 2, Key: "x.y.z", Value: "1"}), event.CodeInvalidConfig,
			"Unknown topic config name", ""},
		"append oversized value": {topic(event.ConfigOp{
			Op: 2, Key: "cleanup.policy", Value: strings.Repeat("delete,", 200),
		}),
			event.CodeInvalidConfig, "longer than 1024 bytes", ""},
		"append duplicate": {topic(event.ConfigOp{Op: 2, Key: "cleanup.policy", Value: "delete"}), 0, "",
			"cleanup.policy=delete retention.ms=5 segment.bytes=8192"},
		"append": {topic(event.ConfigOp{Op: 2, Key: "cleanup.policy", Value: "compact"}),
			0, "", "cleanup.policy=delete,compact retention.ms=5 segment.bytes=8192"},
		"subtract absent": {topic(event.ConfigOp{Op: 3, Key: "cleanup.policy", Value: "compact"}), 0, "",
			"cleanup.policy=delete retention.ms=5 segment.bytes=8192"},
		"subtract all": {topic(event.ConfigOp{Op: 3, Key: "cleanup.policy", Value: "delete"}),
			0, "", "cleanup.policy= retention.ms=5 segment.bytes=8192"},
		"canonical value": {topic(set("retention.ms", " +07 ")), 0, "", "retention.ms=7 segment.bytes=8192"},
		"set static": {broker("1", set("num.partitions", "3")), event.CodeInvalidRequest, "read at start",
			""},
		"delete static": {broker("", unset("super.users")), event.CodeInvalidRequest, "read at start", ""},
		"append to static": {broker("", event.ConfigOp{Op: 2, Key: "group.consumer.assignors", Value: "range"}),
			event.CodeInvalidRequest, "read at start", ""},
		"unknown broker key": {broker("", set("log.segment.byte", "1")), event.CodeInvalidRequest,
			"did you mean log.segment.bytes?", ""},
		"invalid broker value": {broker("", set("log.segment.bytes", "1")), event.CodeInvalidRequest, "at least 4096",
			""},
		"broker batch limit": {broker("1", set("message.max.bytes", "2000000")), event.CodeInvalidRequest,
			"write at once", ""},
		"no such broker": {broker("7", set("log.segment.bytes", "4096")), event.CodeInvalidRequest,
			`No broker "7"`, ""},
		"non-canonical ID": {broker("01", set("log.segment.bytes", "4096")), event.CodeInvalidRequest,
			`No broker "01"`, ""},
		"non-numeric ID": {broker("one"), event.CodeInvalidRequest, `No broker "one"`, ""},
		"no topic": {event.ConfigAlteration{Type: event.ResourceTopic}, event.CodeInvalidRequest,
			"Default topic", ""},
		"absent topic": {event.ConfigAlteration{Type: event.ResourceTopic, Name: "absent"},
			event.CodeUnknownTopicOrPartition, "does not exist", ""},
		"illegal topic": {event.ConfigAlteration{Type: event.ResourceTopic, Name: "a b"}, event.CodeInvalidTopic,
			"illegal", ""},
		"loggers": {event.ConfigAlteration{Type: event.ResourceBrokerLogger, Name: "1",
			Ops: []event.ConfigOp{set("kafka.log", "WARN")}},
			event.CodeInvalidConfig, "the only logger is root", ""},
		"groups":  {event.ConfigAlteration{Type: 32}, event.CodeInvalidRequest, "Default group", ""},
		"no type": {event.ConfigAlteration{Name: "g"}, event.CodeInvalidRequest, "type 0", ""},
	} {
		for _, validateOnly := range []bool{false, true} {
			im := configured(t)
			records, reply := controller().AlterConfigs(im, &event.AlterConfigs{
				Resources: []event.ConfigAlteration{c.r}, ValidateOnly: validateOnly,
			})
			r := reply.Resources[0]
			if r.Code != c.code || !strings.Contains(r.Reason, c.reason) ||
				(r.Reason == "") != (c.code == event.CodeNone) ||
				r.Name != c.r.Name || r.Type != c.r.Type {
				t.Errorf("%s: %+v", name, r)
			}
			if validateOnly || c.code != event.CodeNone {
				if len(records) != 0 {
					t.Errorf("%s, validate only %v: %d records", name, validateOnly, len(records))
				}
				continue
			}
			if got := formatConfigs(Draft(im, records).Configs(c.r.Type, c.r.Name)); got != c.want {
				t.Errorf("%s: got %s, want %s", name, got, c.want)
			}
		}
	}
}

func formatConfigs(configs []event.ConfigEntry) string {
	var out []string
	for _, c := range configs {
		out = append(out, c.Key+"="+c.Value)
	}
	return strings.Join(out, " ")
}

// The non-incremental API replaces all overrides of the resource.
func TestAlterConfigs_ReplacesEverything(t *testing.T) {
	for name, c := range map[string]struct {
		ops  []event.ConfigOp
		want string
	}{
		"one of two": {[]event.ConfigOp{set("segment.bytes", "8192")}, "segment.bytes=8192"},
		"another":    {[]event.ConfigOp{set("flush.ms", "9")}, "flush.ms=9"},
		"nothing":    {nil, ""},
		"the same two": {[]event.ConfigOp{set("segment.bytes", "8192"), set("retention.ms", "5")},
			"retention.ms=5 segment.bytes=8192"},
	} {
		im := configured(t)
		records, reply := controller().AlterConfigs(im, &event.AlterConfigs{
			Resources: []event.ConfigAlteration{topic(c.ops...)}, Replace: true,
		})
		if reply.Resources[0].Code != event.CodeNone {
			t.Errorf("%s: %+v", name, reply.Resources[0])
		}
		after := Draft(im, records)
		if got := formatConfigs(after.Configs(event.ResourceTopic, "taken.1")); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if got := formatConfigs(after.Configs(event.ResourceBroker, "")); got != "message.max.bytes=5000" {
			t.Errorf("%s: broker defaults changed to %q", name, got)
		}
	}
	im := configured(t)
	records, reply := controller().AlterConfigs(im, &event.AlterConfigs{
		Resources: []event.ConfigAlteration{topic(set("flush.ms", "-9"))}, Replace: true,
	})
	if len(records) != 0 || reply.Resources[0].Code != event.CodeInvalidConfig {
		t.Errorf("a bad value: %d records, %+v", len(records), reply.Resources[0])
	}
}

func TestAlterConfigs_KeepsTheClusterMinISR(t *testing.T) {
	const key = metadata.MinInsyncReplicas
	im := cluster(3)
	records, _ := controller().AlterConfigs(im, &event.AlterConfigs{Resources: []event.ConfigAlteration{
		broker("", set(key, "2"), set("message.max.bytes", "5000")), broker("1", set(key, "3")), topic(set(key, "3")),
	}})
	im = Draft(im, records)
	retention := set("log.retention.ms", "9")
	for name, c := range map[string]struct {
		change  event.ConfigAlteration
		replace bool
		code    event.Code
		want    string
	}{
		"replace with another key": {broker("", retention), true, event.CodeNone, "log.retention.ms=9 " + key + "=2"},
		"replace with nothing":     {broker(""), true, event.CodeNone, key + "=2"},
		"replace with a new value": {broker("", set(key, "1")), true, event.CodeNone, key + "=1"},
		"replace for a topic":      {topic(), true, event.CodeNone, ""},
		"delete for a topic":       {topic(unset(key)), false, event.CodeNone, ""},
		"delete for one broker":    {broker("1", unset(key)), false, event.CodeNone, ""},
		"delete": {
			broker("", retention, unset(key)), false, event.CodeInvalidConfig, "message.max.bytes=5000 " + key + "=2",
		},
	} {
		records, reply := controller().AlterConfigs(im, &event.AlterConfigs{
			Resources: []event.ConfigAlteration{c.change}, Replace: c.replace,
		})
		got := formatConfigs(Draft(im, records).Configs(c.change.Type, c.change.Name))
		if code := reply.Resources[0].Code; code != c.code || got != c.want {
			t.Errorf("%s: got %s and %q, want %s and %q", name, code, got, c.code, c.want)
		}
	}
}

// A request that replaces a resource's configs keeps those that the cluster wrote for its own safety.
func TestAlterConfigs_KeepsWhatTheClusterWrote(t *testing.T) {
	const minISR, policy = metadata.MinInsyncReplicas, "cleanup.policy"
	stored := func(name, key, value string) metadata.Record {
		return &metadata.ConfigRecord{Type: event.ResourceTopic, Name: name, Key: key, Value: value}
	}
	im := Draft(cluster(3), []metadata.Record{
		&metadata.TopicRecord{Name: metadata.TransactionsTopic, ID: event.UUID{0xe1}},
		&metadata.TopicRecord{Name: metadata.SchemasTopic, ID: event.UUID{0xe2}},
		stored(metadata.TransactionsTopic, minISR, "3"), stored(metadata.TransactionsTopic, "segment.ms", "9"),
		stored(metadata.SchemasTopic, policy, "compact"),
		&metadata.ConfigRecord{Type: event.ResourceBroker, Name: "1", Key: metadata.CordonedDirs, Value: "*"},
	})
	named := func(name string, ops ...event.ConfigOp) event.ConfigAlteration {
		return event.ConfigAlteration{Type: event.ResourceTopic, Name: name, Ops: ops}
	}
	for _, c := range []struct {
		change  event.ConfigAlteration
		replace bool
		code    event.Code
		want    string
	}{
		{named(metadata.TransactionsTopic), true, event.CodeNone, minISR + "=3"},
		{named(metadata.TransactionsTopic, set(minISR, "2")), true, event.CodeNone, minISR + "=2"},
		{named(metadata.TransactionsTopic, unset(minISR)), false, event.CodeInvalidConfig, minISR + "=3 segment.ms=9"},
		{named(metadata.SchemasTopic), true, event.CodeNone, policy + "=compact"},
		{named(metadata.SchemasTopic, unset(policy)), false, event.CodeInvalidConfig, policy + "=compact"},
		{broker("2", set("log.retention.ms", "0")), false, event.CodeInvalidRequest, ""}, // as in Kafka 4.4.0
		{broker("1"), true, event.CodeNone, metadata.CordonedDirs + "=*"},
		{broker("1", unset(metadata.CordonedDirs)), false, event.CodeNone, ""},
	} {
		records, reply := controller().AlterConfigs(im, &event.AlterConfigs{
			Resources: []event.ConfigAlteration{c.change}, Replace: c.replace,
		})
		got := formatConfigs(Draft(im, records).Configs(c.change.Type, c.change.Name))
		if code := reply.Resources[0].Code; code != c.code || got != c.want {
			t.Errorf("%+v: got %s and %q", c, code, got)
		}
	}
}

// An error in one resource does not affect the others.
func TestAlterConfigs_ManyInOneRequest(t *testing.T) {
	im := configured(t)
	records, reply := controller().AlterConfigs(im, &event.AlterConfigs{Resources: []event.ConfigAlteration{
		topic(set("flush.ms", "1")), broker("9"), broker("", set("log.flush.interval.ms", "2")),
		topic(set("flush.ms", "3")),
	}})
	want := []event.Code{event.CodeInvalidRequest, event.CodeInvalidRequest, event.CodeNone, event.CodeInvalidRequest}
	for i, r := range reply.Resources {
		if r.Code != want[i] {
			t.Errorf("resource %d: %+v, want code %d", i, r, want[i])
		}
	}
	if len(records) != 1 {
		t.Errorf("got %d records, want 1", len(records))
	}
	_, reply = controller().AlterConfigs(im, &event.AlterConfigs{Resources: make([]event.ConfigAlteration, 11)})
	if reply.Resources[10].Code != event.CodePolicyViolation {
		t.Errorf("11 resources where 10 are allowed: %+v", reply.Resources[10])
	}
}

// C-6: an accepted change is fully applied, a rejected one changes nothing, and the records are valid (C-1).
func TestAlterConfigs_IsAtomic(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		im := configured(t)
		c := controller()
		c.cfg.MaxBytes = rapid.IntRange(40, 400).Draw(t, "bytes")
		var ops []event.ConfigOp
		for range rapid.IntRange(0, 5).Draw(t, "ops") {
			ops = append(ops, event.ConfigOp{
				Op: rapid.Int8Range(-1, 4).Draw(t, "op"),
				Key: rapid.SampledFrom([]string{"retention.ms", "segment.bytes", "cleanup.policy", "flush.ms",
					"nonsense"}).Draw(t, "key"),
				Value: rapid.SampledFrom([]string{"", "delete", "5000", "x"}).Draw(t, "value"),
				Null:  rapid.Bool().Draw(t, "null"),
			})
		}
		replace := rapid.Bool().Draw(t, "replace")
		if replace {
			for i := range ops {
				ops[i].Op = event.ConfigSet
			}
		}
		records, reply := c.AlterConfigs(im, &event.AlterConfigs{
			Resources: []event.ConfigAlteration{topic(ops...)}, Replace: replace,
		})
		if n := encodedSize(records); n > c.cfg.MaxBytes {
			t.Fatalf("got %d bytes of records, want at most %d", n, c.cfg.MaxBytes)
		}
		before, after := im.Configs(event.ResourceTopic, "taken.1"),
			Draft(im, records).Configs(event.ResourceTopic, "taken.1")
		if reply.Resources[0].Code != event.CodeNone {
			if !slices.Equal(before, after) {
				t.Fatalf("a rejected request changed %v to %v", before, after)
			}
			return
		}
		for _, entry := range after {
			if _, code, reason := metadata.ParseTopicConfig(entry, settings()); code != event.CodeNone {
				t.Fatalf("invalid override %v: %s", entry, reason)
			}
		}
		for _, op := range ops {
			at := slices.IndexFunc(after, func(e event.ConfigEntry) bool { return e.Key == op.Key })
			if op.Op == event.ConfigSet && (at < 0 || after[at].Value != op.Value) ||
				op.Op == event.ConfigDelete && at >= 0 {
				t.Fatalf("%+v was accepted, but the overrides are %v", op, after)
			}
		}
		if replace && len(after) != len(ops) {
			t.Fatalf("%v is set after a replacement by %v", after, ops)
		}
	})
}

func TestAlterConfigs_ImplicitConfigs(t *testing.T) {
	const list = metadata.ImplicitConfigs
	alter := func(im *metadata.Image, replace bool, ops ...event.ConfigOp) *metadata.Image {
		records, reply := controller().AlterConfigs(im, &event.AlterConfigs{
			Resources: []event.ConfigAlteration{topic(ops...)}, Replace: replace,
		})
		if reply.Resources[0].Code != event.CodeNone {
			t.Fatalf("%+v", reply.Resources[0])
		}
		return Draft(im, records)
	}
	before := alter(configured(t), false, set("flush.ms", "9"), set(list, "flush.ms,retention.ms"))
	for name, c := range map[string]struct {
		got  *metadata.Image
		want string
	}{
		"replacing keeps them": {
			alter(before, true), "flush.ms=9 implicit.configs=flush.ms,retention.ms retention.ms=5",
		},
		"the same value is then the user's": {
			alter(before, true, set("retention.ms", "5")), "flush.ms=9 implicit.configs=flush.ms retention.ms=5",
		},
		"deleting all": {alter(before, false, unset("flush.ms"), unset("retention.ms")), "segment.bytes=8192"},
		"changed with the list": {
			alter(before, true, set("flush.ms", "1"), set("retention.ms", "2"), set(list, "flush.ms")),
			"flush.ms=1 implicit.configs=flush.ms retention.ms=2",
		},
	} {
		if got := formatConfigs(c.got.Configs(event.ResourceTopic, "taken.1")); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// Except for the last two, each change was sent to Apache Kafka 4.4.0, which accepts and refuses the same.
func TestAlterConfigs_ValidatesDynamicBrokerConfigs(t *testing.T) {
	const perIP, overrides = "max.connections.per.ip", "max.connections.per.ip.overrides"
	for _, c := range []struct {
		change event.ConfigAlteration
		want   string // part of the error
	}{
		{broker("", set(perIP, "0")), "refuse every client"},
		{broker("1", set(perIP, "0"), set(overrides, "localhost:5,127.0.0.2:0")), ""},
		{broker("", set(overrides, "::1:5, 1.2.3.4:-5,no.such.invalid:5")), ""},
		{broker("", set(overrides, "a")), "HOST:COUNT"},
		{broker("", set(overrides, "[::1]:5")), "HOST:COUNT"},
		{broker("", set("log.cleaner.dedupe.buffer.size", "1")), "at least 1048576"},
		{broker("", set("producer.id.expiration.ms", "0")), "at least 1"},
		{broker("", set("group.consumer.assignment.interval.ms", "99999")), "at most 15000"},
		{broker("1", set("ssl.keystore.location", "/a")), "listener.name.NAME.ssl.keystore.location"},
		{broker("", set("listener.name.ssl.ssl.keystore.location", "/a")), "name a broker"},
		{broker("1", set("listener.name.controller.ssl.keystore.location", "/a")), "no client listener with TLS"},
	} {
		_, reply := controller().AlterConfigs(cluster(3), &event.AlterConfigs{
			Resources: []event.ConfigAlteration{c.change},
		})
		got := reply.Resources[0]
		if (got.Code == event.CodeInvalidRequest) != (c.want != "") || !strings.Contains(got.Reason, c.want) {
			t.Errorf("%+v: got %+v, want %q", c.change, got, c.want)
		}
	}
}

// findLostState sets configs as commands do, and describes those that an AlterConfigs without them treats wrongly.
func findLostState(t *testing.T) (failures []string) {
	idle := replicatedCluster(t, "2")
	moving := move(t, idle, to(1, 2, 4))
	for _, c := range []struct {
		change   event.ConfigAlteration
		whenIdle bool // It is kept without a reassignment too.
	}{
		{broker("", set(metadata.HealingPausedUntil, "9")), true},
		{broker("1", set(metadata.LeaderThrottledRate, "1000000")), false},
		{broker("1", set(metadata.FollowerThrottledRate, "1000000")), false},
		{topic(set(metadata.LeaderThrottledReplicas, "0:1")), false},
		{topic(set(metadata.FollowerThrottledReplicas, "0:4")), false},
	} {
		r, key := c.change, c.change.Ops[0].Key
		if r.Type == event.ResourceTopic {
			r.Name = "t"
		}
		for im, want := range map[*metadata.Image]bool{idle: c.whenIdle, moving: true} {
			isSetAfter := func(replace bool, ops ...event.ConfigOp) bool {
				records, _ := controller().AlterConfigs(im, &event.AlterConfigs{
					Resources: []event.ConfigAlteration{{Type: r.Type, Name: r.Name, Ops: ops}}, Replace: replace,
				})
				im = Draft(im, records)
				return strings.Contains(formatConfigs(im.Configs(r.Type, r.Name)), key)
			}
			got := [3]bool{isSetAfter(false, r.Ops...), isSetAfter(true), isSetAfter(false, unset(key))}
			if got != [3]bool{true, want, false} {
				failures = append(failures,
					fmt.Sprintf("%s when set, omitted and deleted: got %v, want [true %t false]", key, got, want))
			}
		}
	}
	return failures
}

func TestAlterConfigs_KeepsTheStateOfCommands(t *testing.T) {
	for _, failure := range findLostState(t) {
		t.Error(failure)
	}
}
