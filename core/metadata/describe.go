package metadata

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// DescribeTopic returns all topic configs, or those in keys, sorted by name. set holds the topic's overrides. Only
// those that a user has set have the source event.SourceTopic. ImplicitConfigs comes last, if the topic has any.
func (s *Settings) DescribeTopic(set []event.ConfigEntry, keys []string, all bool) []event.Config {
	var out []event.Config
	implicit := ImplicitKeys(set)
	for i := range topicConfigs {
		d := &topicConfigs[i]
		if !all && !slices.Contains(keys, d.Name) {
			continue
		}
		value, source := s.topicValue(d, set)
		c := event.Config{Key: d.Name, Value: value, Source: source, Type: d.Type, Doc: d.Doc}
		if source == event.SourceTopic {
			if slices.Contains(implicit, d.Name) {
				c.Source = event.SourceAllBrokers
			}
			c.Synonyms = append(c.Synonyms, event.ConfigSynonym{Key: d.Name, Value: value, Source: c.Source})
		}
		if d.Broker != "" {
			c.Synonyms = append(c.Synonyms, s.synonyms(d.Broker)...)
		}
		out = append(out, c)
	}
	if len(implicit) > 0 && (all || slices.Contains(keys, ImplicitConfigs)) {
		d := implicitConfigsDef()
		out = append(out, event.Config{
			Key: d.Name, Value: ImplicitList(implicit), Source: event.SourceDefault, Type: d.Type, Doc: d.Doc,
		})
	}
	return out
}

// DescribeBroker returns all broker configs, including the server's, or those in keys, sorted by name.
func (s *Settings) DescribeBroker(keys []string, all bool) []event.Config {
	var out []event.Config
	for i := range s.table {
		d := &s.table[i]
		if !all && !slices.Contains(keys, d.Name) {
			continue
		}
		from := s.synonyms(d.Name)
		value, _ := s.value(d.Name)
		c := event.Config{
			Key: d.Name, Value: value, Source: from[0].Source, Type: d.Type, ReadOnly: d.Static, Doc: d.Doc,
			Synonyms: from,
		}
		if d.URL && strings.ContainsAny(value, "@?#") { // user information, a query or a fragment
			c = Redacted(c)
		}
		out = append(out, c)
	}
	for _, c := range s.serverConfigs() {
		if all || slices.Contains(keys, c.Key) {
			out = append(out, c)
		}
	}
	slices.SortFunc(out, func(a, b event.Config) int { return strings.Compare(a.Key, b.Key) })
	return out
}

// Redacted returns c as a sensitive config, which has no value in any of its sources.
func Redacted(c event.Config) event.Config {
	c.Type, c.Value, c.Synonyms = event.ConfigTypePassword, "", slices.Clone(c.Synonyms)
	for i := range c.Synonyms {
		c.Synonyms[i].Value = ""
	}
	return c
}

// DescribeAllBrokers returns all dynamic cluster-wide defaults, or those in keys, sorted by name.
func (s *Settings) DescribeAllBrokers(keys []string, all bool) []event.Config {
	var out []event.Config
	for _, c := range s.cluster {
		d := findConfig(s.table, c.Key)
		if d == nil || !all && !slices.Contains(keys, c.Key) {
			continue
		}
		out = append(out, event.Config{
			Key: c.Key, Value: c.Value, Source: event.SourceAllBrokers, Type: d.Type, ReadOnly: d.Static, Doc: d.Doc,
			Synonyms: []event.ConfigSynonym{{Key: c.Key, Value: c.Value, Source: event.SourceAllBrokers}},
		})
	}
	return out
}

// synonyms lists the sources of a broker config's value, highest precedence first.
func (s *Settings) synonyms(name string) []event.ConfigSynonym {
	var out []event.ConfigSynonym
	for _, l := range s.layers() {
		if value, set := valueOf(l.set, name); set {
			out = append(out, event.ConfigSynonym{Key: name, Value: value, Source: l.source})
		}
	}
	d := s.def(name)
	for _, c := range d.UnitSynonyms {
		if v, source := s.setValue(c.Name); source != event.SourceDefault {
			out = append(out, event.ConfigSynonym{Key: c.Name, Value: v, Source: source})
		}
	}
	return append(out, event.ConfigSynonym{Key: name, Value: d.Default, Source: event.SourceDefault})
}
