package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/textfile"
)

const envPrefix = "HIGHWATER_"

// Setting is a key and value from one configuration source.
type Setting struct {
	Key, Value string
	Where      string // source for error messages: "server.properties:12", "HIGHWATER_NODE_ID", "--node-id"
}

// Problem is an error or a warning about a configuration. It never quotes a value that may be a secret.
type Problem struct {
	Where   string `json:"where,omitempty"` // see Setting.Where; empty if several settings are involved
	Key     string `json:"key,omitempty"`
	Message string `json:"message"`
}

// String renders p on one line.
func (p Problem) String() string {
	parts := slices.DeleteFunc([]string{p.Where, p.Key, p.Message}, func(s string) bool { return s == "" })
	return strings.Join(parts, ": ")
}

// Problems is the error for an invalid configuration.
type Problems []Problem

// Error lists the problems, one per line.
func (ps Problems) Error() string {
	if len(ps) == 1 {
		return ps[0].String()
	}
	lines := []string{fmt.Sprintf("the configuration has %d errors:", len(ps))}
	for _, p := range ps {
		lines = append(lines, p.String())
	}
	return strings.Join(lines, "\n  ")
}

// add records err, unless it is nil, as a problem with s.
func (ps *Problems) add(s Setting, err error) {
	if list, ok := errors.AsType[Problems](err); ok {
		*ps = append(*ps, list...)
	} else if err != nil {
		*ps = append(*ps, Problem{s.Where, s.Key, err.Error()})
	}
}

func (ps Problems) orNil() error {
	if len(ps) == 0 {
		return nil
	}
	return ps
}

func (c *Config) warnf(s Setting, format string, args ...any) {
	c.Warnings = append(c.Warnings, Problem{s.Where, s.Key, fmt.Sprintf(format, args...)})
}

// Load applies the defaults, file (unless it is ""), env (in os.Environ format) and flags, in increasing order of
// precedence. If the file can be read, an error has type Problems, and Config.Warnings is valid nevertheless.
func Load(file string, env []string, flags []Setting) (Config, error) {
	var settings []Setting
	var problems Problems
	if file != "" {
		text, err := textfile.Read(file, maxFileBytes)
		if err != nil {
			return Config{}, fmt.Errorf("configuration file: %w", err)
		}
		settings, err = ParseProperties(file, string(text))
		problems.add(Setting{}, err)
	}
	settings, repeated := lastOfEach(settings)
	problems.add(Setting{}, checkNodeID(settings))
	variables, ignored := fromEnv(env)
	c, err := merge(slices.Concat(settings, variables, flags))
	problems.add(Setting{}, err)
	c.IgnoredEnv, c.Warnings = ignored, append(repeated, c.Warnings...)
	return c, problems.orNil()
}

// lastOfEach keeps the last setting of each key, as Kafka does, and warns about the others.
func lastOfEach(settings []Setting) (kept []Setting, warnings []Problem) {
	last := make(map[string]Setting)
	for _, s := range settings {
		last[s.Key] = s
	}
	for _, s := range settings {
		if last[s.Key] == s {
			kept = append(kept, s)
		} else {
			warnings = append(warnings, Problem{s.Where, s.Key, "no effect: it is set again at " + last[s.Key].Where})
		}
	}
	return kept, warnings
}

func merge(settings []Setting) (Config, error) {
	c := Config{values: make(map[string]string)}
	var problems Problems
	keys := keyTable()
	for _, k := range keys {
		if k.core == nil {
			problems.add(Setting{Key: k.Name, Where: "default"}, k.set(&c, k.Default))
		}
	}
	settings = c.normalize(settings)
	set, topologyValid := make([]bool, len(keys)), true
	for _, s := range settings {
		at := slices.IndexFunc(keys, func(k Key) bool { return k.Name == s.Key })
		if at < 0 {
			problems.add(s, c.checkUndeclared(s))
			continue
		}
		err := c.apply(&keys[at], s)
		problems.add(s, err)
		set[at], topologyValid = true, topologyValid && (err == nil || !slices.Contains(topologyKeys, s.Key))
	}
	for i, k := range keys {
		if set[i] {
			c.Set = append(c.Set, k.Name)
		}
	}
	if topologyValid { // otherwise these would only report consequences
		err := c.resolveTopology(settings)
		problems.add(Setting{}, err)
		c.TopologyValid = err == nil
	}
	if c.TopologyValid {
		c.adjustToTopology()
	}
	c.checkKafkaRules(settings, &problems)
	if c.Value(metadata.UncleanElection) == "true" {
		c.warnf(Lookup(settings, metadata.UncleanElection),
			"acknowledged records are lost when all in-sync replicas of a partition are down")
	}
	return c, problems.orNil()
}

// apply validates and records a setting of k.
func (c *Config) apply(k *Key, s Setting) error {
	if k.core != nil {
		return c.setCore(k.core, s)
	}
	if err := k.set(c, s.Value); err != nil {
		return err
	}
	c.values[k.Name] = k.canonical(s.Value)
	return nil
}

// Lookup returns the setting of key that takes precedence, or the zero Setting.
func Lookup(settings []Setting, key string) Setting {
	for _, s := range slices.Backward(settings) {
		if s.Key == key {
			return s
		}
	}
	return Setting{}
}

// fromEnv returns the HIGHWATER_ variables that name or misspell a key as settings, and the names of the others. Other
// software shares the prefix: Kubernetes sets HIGHWATER_PORT and more for a Service named highwater.
func fromEnv(env []string) (settings []Setting, ignored []string) {
	keys := keyTable()
	for _, pair := range env {
		name, value, _ := strings.Cut(pair, "=")
		switch {
		case !strings.HasPrefix(name, envPrefix):
		case strings.HasPrefix(name, envPrefix+"CLIENT_"): // Commands that run beside the broker read these.
		case aliases[keyOfEnv(name)] != "", isRefusedVariable(name, value):
			settings = append(settings, Setting{Key: name, Value: value, Where: name})
		case isPerListener(name), slices.ContainsFunc(keys, func(k Key) bool { return resembles(name, k.Env) }):
			settings = append(settings, Setting{Key: name, Value: value, Where: name})
		default:
			ignored = append(ignored, name)
		}
	}
	return settings, ignored
}

// isRefusedVariable reports whether a variable gives one of Kafka's keys a value that must not be ignored. The keys of
// addresses do not count, because other software sets variables of those names.
func isRefusedVariable(name, value string) bool {
	k := kafkaKeyOf(keyOfEnv(name))
	return k != nil && k.refuses(strings.TrimSpace(value)) && !slices.Contains(k.names, "port")
}

// resembles reports whether a variable is the known one or a likely misspelling of it. A name such as
// HIGHWATER_NODE_IP is taken to be an address that a deployment passes to its own scripts.
func resembles(name, known string) bool {
	return metadata.EditDistance(name, known) <= 2 &&
		(!strings.HasSuffix(name, "_IP") || strings.HasSuffix(known, "_IP"))
}

// Find returns the description of the key called name.
func Find(name string) (Key, error) {
	keys := keyTable()
	at := slices.IndexFunc(keys, func(k Key) bool { return k.Name == name || k.Env == name })
	if at < 0 {
		if k := kafkaKeyOf(name); k != nil {
			return Key{}, fmt.Errorf("%s is not implemented: %s", name, k.reason)
		}
		return Key{}, fmt.Errorf("unknown key %q%s", name, suggestKey(name))
	}
	return keys[at], nil
}

// suggestKey returns DidYouMean for the key or variable that name probably stands for (CF-1).
func suggestKey(name string) string {
	for _, d := range metadata.TopicConfigs() {
		if d.Name == name && d.Broker != "" {
			return DidYouMean(d.Broker, []string{d.Broker})
		}
	}
	var names []string
	for _, k := range keyTable() {
		names = append(names, k.Name)
	}
	names = append(names, slices.Sorted(maps.Keys(aliases))...)
	for _, k := range kafkaKeys {
		names = append(names, k.names...)
	}
	if strings.HasPrefix(name, envPrefix) {
		for i := range names {
			names[i] = EnvName(names[i])
		}
	}
	return DidYouMean(name, slices.DeleteFunc(names, func(n string) bool { return strings.Contains(n, "*") }))
}

// keyOfEnv is the inverse of EnvName.
func keyOfEnv(name string) string {
	return strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, envPrefix), "_", "."))
}
