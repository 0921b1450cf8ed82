package metadata

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// configured returns an image with a two-partition topic "t" and the given configs.
func configured(t *testing.T, records ...*ConfigRecord) *Image {
	t.Helper()
	e := New(event.UUID{1}).Edit()
	all := []Record{
		&TopicRecord{Name: "t", ID: event.UUID{7}},
		&PartitionRecord{Topic: event.UUID{7}, Replicas: []event.NodeID{1}, Leader: 1},
		&PartitionRecord{Topic: event.UUID{7}, Partition: 1, Replicas: []event.NodeID{1}, Leader: 1},
	}
	for _, r := range records {
		all = append(all, r)
	}
	for i, r := range all {
		if err := e.Apply(int64(i), 1, r); err != nil {
			t.Fatal(err)
		}
	}
	return e.Image()
}

// The most specific source wins, and synonyms list all sources in Kafka's order.
func TestSettingsAt_Precedence(t *testing.T) {
	base := settings(t, event.ConfigEntry{Key: "message.max.bytes", Value: "4000"})
	const key, broker = "max.message.bytes", "message.max.bytes"
	layers := []*ConfigRecord{
		{Type: event.ResourceBroker, Key: broker, Value: "3000"},
		{Type: event.ResourceBroker, Name: "1", Key: broker, Value: "2000"},
		{Type: event.ResourceTopic, Name: "t", Key: key, Value: "1000"},
	}
	want := []string{
		"message.max.bytes=4000 (4), message.max.bytes=1048588 (5)",
		"message.max.bytes=3000 (3), message.max.bytes=4000 (4), message.max.bytes=1048588 (5)",
		"message.max.bytes=2000 (2), message.max.bytes=3000 (3), message.max.bytes=4000 (4), " +
			"message.max.bytes=1048588 (5)",
		"max.message.bytes=1000 (1), message.max.bytes=2000 (2), message.max.bytes=3000 (3), " +
			"message.max.bytes=4000 (4), " +
			"message.max.bytes=1048588 (5)",
	}
	for n := range want {
		im := configured(t, layers[:n]...)
		s := base.At(im, 1)
		own := im.Configs(event.ResourceTopic, "t")
		c := s.DescribeTopic(own, []string{key}, false)[0]
		var synonyms []string
		for _, from := range c.Synonyms {
			synonyms = append(synonyms, fmt.Sprintf("%s=%s (%d)", from.Key, from.Value, from.Source))
		}
		if got := strings.Join(synonyms, ", "); got != want[n] {
			t.Errorf("%d layers: %s\nwant %s", n, got, want[n])
		}
		if c.Value != c.Synonyms[0].Value || c.Source != c.Synonyms[0].Source {
			t.Errorf("%d layers: %s from %d, the first synonym is %+v", n, c.Value, c.Source, c.Synonyms[0])
		}
		if got := s.Limits(own).MaxMessageBytes; fmt.Sprint(got) != c.Value {
			t.Errorf("%d layers: enforced limit %d differs from described value %s", n, got, c.Value)
		}
		b := s.DescribeBroker([]string{broker}, false)[0]
		if b.ReadOnly || n < 3 && (b.Value != c.Value || b.Source != c.Source) {
			t.Errorf("%d layers: broker %+v", n, b)
		}
		if other := base.At(im, 2).DescribeBroker([]string{broker}, false)[0]; n == 3 && other.Value != "3000" {
			t.Errorf("broker 2: got %s, want 3000", other.Value)
		}
		all := s.DescribeAllBrokers(nil, true)
		if len(all) != min(n, 1) || n > 0 && (all[0].Value != "3000" || all[0].Source != event.SourceAllBrokers) {
			t.Errorf("%d layers: all brokers have %+v", n, all)
		}
	}
	if base.Limits(nil).MaxMessageBytes != 4000 {
		t.Error("At modified its receiver")
	}
}

// server/config checks which configs are dynamic against Kafka's list.
func TestParseBrokerConfig_FollowsTheTables(t *testing.T) {
	s := settings(t)
	for _, d := range brokerTable {
		_, code, reason := ParseBrokerConfig(event.ConfigEntry{Key: d.Name, Value: d.Default}, s)
		if d.Static != (code == event.CodeInvalidRequest) || d.Static != strings.Contains(reason, "read at start") {
			t.Errorf("%s: code %d %q", d.Name, code, reason)
		}
	}
}

func TestDescribeTopic_ReportsOnlyAUsersConfigsAsTheTopics(t *testing.T) {
	set := []event.ConfigEntry{
		{Key: "flush.ms", Value: "1"}, {Key: ImplicitConfigs, Value: "retention.ms"}, {Key: "retention.ms", Value: "5"},
	}
	values := map[string]string{}
	for _, c := range settings(t).DescribeTopic(set, nil, true) {
		values[c.Key] = c.Value
		ofTopic := func(s event.ConfigSynonym) bool { return s.Source == event.SourceTopic }
		if (c.Source == event.SourceTopic || slices.ContainsFunc(c.Synonyms, ofTopic)) != (c.Key == "flush.ms") {
			t.Errorf("got %+v", c)
		}
	}
	if values["retention.ms"] != "5" || values[ImplicitConfigs] != "retention.ms" {
		t.Errorf("got %v", values)
	}
}

func TestEdit_ABrokersConfigurationTouchesEveryPartition(t *testing.T) {
	im := configured(t)
	e := im.Edit()
	r := &ConfigRecord{Type: event.ResourceBroker, Key: "min.insync.replicas", Value: "2"}
	if err := e.Apply(im.Offset()+1, 1, r); err != nil {
		t.Fatal(err)
	}
	if got := e.Touched(); len(got) != 2 {
		t.Errorf("touched %v", got)
	}
	after := e.Image()
	if a, _ := after.Assignment(event.TP{Topic: event.UUID{7}}, settings(t).At(after, 1)); a.Limits.MinInsyncReplicas !=
		2 {
		t.Errorf("%+v", a.Limits)
	}
}

func TestSettings_UnknownNameViolatesInvariant(t *testing.T) {
	s := settings(t)
	for name, read := range map[string]func(){
		"String": func() { s.String("fetch.max.byte") }, "Int64": func() { s.Int64("zzz") },
		"Int32": func() { s.Int32("") }, "Bool": func() { s.Bool("retention.ms") },
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if v, _ := recover().(invariant.Violation); !strings.HasPrefix(v.Text, "M-6") {
					t.Errorf("got %q, want a violation of M-6", v.Text)
				}
			}()
			read()
		})
	}
}

func TestSettings_WithServer(t *testing.T) {
	base := settings(t)
	s, err := base.WithServer(ServerConfigs{Defaults: []event.ConfigEntry{{Key: CleanerBuffer, Value: "5000"}}})
	if err != nil || s.Int64(CleanerBuffer) != 5000 || base.Int64(CleanerBuffer) == 5000 {
		t.Errorf("the default must change in the result, and only there (error %v)", err)
	}
	s, err = base.WithServer(ServerConfigs{Defaults: []event.ConfigEntry{{Key: "log.roll.ms", Value: "7"}}})
	if err != nil || s.Limits(nil).SegmentMs != 7 {
		t.Errorf("topics must inherit the default (error %v)", err)
	}
	for name, server := range map[string]ServerConfigs{
		"a second definition": {Described: []event.Config{{Key: CleanerBuffer}}},
		"an unknown default":  {Defaults: []event.ConfigEntry{{Key: "x", Value: "1"}}},
		"an invalid default":  {Defaults: []event.ConfigEntry{{Key: CleanerBuffer, Value: "0"}}},
	} {
		if _, err := base.WithServer(server); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}
