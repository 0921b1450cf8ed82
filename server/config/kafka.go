package config

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// aliases maps Kafka's alternative names to the keys that take precedence over them.
var aliases = map[string]string{"broker.id": NodeID, "log.dir": LogDirs}

// normalize trims values, replaces variables and aliases with keys, and gives the controller listener its usual name.
func (c *Config) normalize(given []Setting) (settings []Setting) {
	given = slices.Clone(given)
	for i := range given {
		s := &given[i]
		s.Value = strings.TrimSpace(s.Value)
		if at := slices.IndexFunc(keyTable(), func(k Key) bool { return k.Env == s.Key }); at >= 0 {
			s.Key = keyTable()[at].Name
		} else if key := keyOfEnv(s.Key); s.Key == EnvName(key) && (aliases[key] != "" || kafkaKeyOf(key) != nil) {
			s.Key = key
		}
	}
	controller := strings.ToUpper(Lookup(given, ControllerListeners).Value)
	for _, s := range given {
		switch key := aliases[s.Key]; {
		case s.Value == "-1" && (key == NodeID || s.Key == QueuedBytes),
			s.Value == "-1" && s.Key == NodeID && Lookup(given, "broker.id").Key != "":
			c.warnf(s, "no effect: -1 selects the default")
			continue
		case key != "" && Lookup(given, key).Key != "" && Lookup(given, key).Value != "-1":
			c.warnf(s, "no effect: %s is set", key)
			continue
		case key != "":
			s.Key = key
		}
		if controller != "" && controller != event.PeerListener {
			s = renameListener(s, controller, event.PeerListener)
		}
		settings = append(settings, s)
	}
	return settings
}

func renameListener(s Setting, from, to string) Setting {
	if s.Key == Listeners || s.Key == Advertised || s.Key == ProtocolMap {
		items := splitList(s.Value)
		for i, item := range items {
			if name, rest, ok := strings.Cut(item, ":"); ok && strings.EqualFold(strings.TrimSpace(name), from) {
				items[i] = to + ":" + rest
			}
		}
		s.Value = strings.Join(items, ",")
	}
	from, to = listenerPrefix+strings.ToLower(from)+".", listenerPrefix+strings.ToLower(to)+"."
	s.Key = strings.NewReplacer(from, to, EnvName(from), EnvName(to)).Replace(s.Key)
	return s
}

// securityScope matches the keys that are too important to be ignored if they are unknown.
var securityScope = regexp.MustCompile(`^(ssl|sasl|security|authorizer|listeners?)\.`)

// withoutPrefix returns the known key with which a key for one listener or one of its SASL mechanisms ends. It returns
// any other key unchanged.
func withoutPrefix(key string) string {
	rest, more := strings.CutPrefix(key, listenerPrefix)
	for more {
		_, rest, more = strings.Cut(rest, ".")
		if isDeclared(rest) || findKafkaKey(rest) != nil {
			return rest
		}
	}
	return key
}

func isDeclared(key string) bool {
	return slices.ContainsFunc(keyTable(), func(k Key) bool { return k.Name == key })
}

// kafkaKeyOf returns the entry of kafkaKeys for key, which may have a listener's prefix, or nil.
func kafkaKeyOf(key string) *kafkaKey {
	key = withoutPrefix(key)
	if isDeclared(key) {
		return nil
	}
	return findKafkaKey(key)
}

func findKafkaKey(key string) *kafkaKey {
	if strings.HasPrefix(key, listenerPrefix) { // a pattern that starts with * must not match the prefix
		return nil
	}
	for i := range kafkaKeys {
		if matchesAny(kafkaKeys[i].names, key) {
			return &kafkaKeys[i]
		}
	}
	return nil
}

func matchesAny(patterns []string, text string) bool {
	text = strings.ReplaceAll(text, "/", "_") // * does not match a slash
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(pattern, text) // the patterns are valid
		return ok
	})
}

// refuses reports whether ignoring value would give the configuration another meaning.
func (k *kafkaKey) refuses(value string) bool {
	harmless := value == "" || matchesAny(k.harmless, value) || matchesAny(k.harmless, strings.ToLower(value))
	return k.strict && !harmless || slices.Contains(k.refused, value)
}

// checkUndeclared warns about a key that is not in Keys, or returns an error if it must not be ignored.
func (c *Config) checkUndeclared(s Setting) error {
	switch k := kafkaKeyOf(s.Key); {
	case k != nil && k.refuses(s.Value):
		return fmt.Errorf("not supported, so remove it: %s", k.reason)
	case withoutPrefix(s.Key) == jaasConfig && strings.HasPrefix(s.Value, oauthModule):
		truststore, err := parseOAuthOptions(s.Value)
		if err == nil && (truststore == "" || !strings.HasSuffix(s.Key, oauthPrefix+jaasConfig)) {
			c.warnf(s, "no effect: %s", k.reason)
		}
		return err
	case k != nil:
		c.warnf(s, "no effect: %s", k.reason)
	case isPerListener(s.Key): // see resolveSecurity
	case suggestKey(s.Key) != "" || securityScope.MatchString(s.Key):
		return Problems{{Where: s.Where, Message: fmt.Sprintf("unknown key %q%s", s.Key, suggestKey(s.Key))}}
	default:
		c.warnf(s, "no effect: the key is unknown, and may belong to a plug-in")
	}
	return nil
}
