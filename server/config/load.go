package config

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/metadata"
)

const envPrefix = "HIGHWATER_"

// Setting is a key and value from one configuration source.
type Setting struct {
	Key, Value string
	Where      string // source for error messages: "server.properties:12", "HIGHWATER_NODE_ID", "--node-id"
}

// Load applies the defaults, file (unless it is ""), env (in os.Environ format) and flags, in increasing order of
// precedence. An error names the source of the invalid setting.
func Load(file string, env []string, flags []Setting) (Config, error) {
	var settings []Setting
	if file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return Config{}, fmt.Errorf("configuration file: %w", err)
		}
		if settings, err = ParseProperties(file, string(text)); err != nil {
			return Config{}, err
		}
	}
	variables, ignored := fromEnv(env)
	c, err := merge(slices.Concat(settings, variables, flags))
	c.IgnoredEnv = ignored
	return c, err
}

func merge(settings []Setting) (Config, error) {
	var c Config
	keys := keyTable()
	for _, k := range keys {
		if err := k.set(&c, k.Default); err != nil {
			return c, fmt.Errorf("default of %s: %w", k.Name, err)
		}
	}
	set := make([]bool, len(keys))
	for _, s := range settings {
		if isPerListener(s.Key) && !isJAAS(s.Key) {
			continue
		}
		at := slices.IndexFunc(keys, func(k Key) bool { return k.Name == s.Key || k.Env == s.Key })
		if at < 0 {
			return c, unknownKeyError(s.Where, s.Key)
		}
		if err := keys[at].set(&c, strings.TrimSpace(s.Value)); err != nil {
			return c, fmt.Errorf("%s: %s: %w", s.Where, keys[at].Name, err)
		}
		set[at] = true
	}
	for i, k := range keys {
		if set[i] {
			c.Set = append(c.Set, k.Name)
		}
	}
	if len(c.Listen) == 0 {
		return c, fmt.Errorf("%s is empty: set at least one address", Listeners)
	}
	if err := c.resolveSecurity(settings); err != nil {
		return c, err
	}
	return c, c.checkQuorum()
}

// fromEnv returns the HIGHWATER_ variables that name or misspell a key as settings, and the names of the others. Other
// software shares the prefix: Kubernetes sets HIGHWATER_PORT and more for a Service named highwater.
func fromEnv(env []string) (settings []Setting, ignored []string) {
	keys := keyTable()
	for _, pair := range env {
		name, value, _ := strings.Cut(pair, "=")
		switch {
		case !strings.HasPrefix(name, envPrefix):
		case isPerListener(name), slices.ContainsFunc(keys, func(k Key) bool { return resembles(name, k.Env) }):
			settings = append(settings, Setting{Key: name, Value: value, Where: name})
		default:
			ignored = append(ignored, name)
		}
	}
	return settings, ignored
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
		return Key{}, unknownKeyError("", name)
	}
	return keys[at], nil
}

// unknownKeyError returns the error for an unknown key (CF-1). where may be empty.
func unknownKeyError(where, name string) error {
	var names []string
	for _, k := range keyTable() {
		if strings.HasPrefix(name, envPrefix) {
			names = append(names, k.Env)
		} else {
			names = append(names, k.Name)
		}
	}
	if where != "" {
		where += ": "
	}
	if isJAAS(name) {
		return fmt.Errorf("%sunknown key %q: remove it, since %s is enough", where, name, Mechanisms)
	}
	return fmt.Errorf("%sunknown key %q%s", where, name, DidYouMean(name, names))
}

func isJAAS(key string) bool {
	return strings.HasSuffix(key, "sasl.jaas.config") || strings.HasSuffix(key, "SASL_JAAS_CONFIG")
}
