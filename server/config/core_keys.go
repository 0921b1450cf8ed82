package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// coreKeys returns the keys that the core reads. Everything about them comes from their definitions in the core.
func coreKeys() (keys []Key) {
	for _, d := range metadata.BrokerConfigs() {
		k := Key{
			Name: d.Name, Type: cmp.Or(unitName(&d), typeName(&d)), Default: d.Default, Doc: d.Doc, Restart: d.Static,
			core: &d,
		}
		if !d.NotInKafka {
			k.Kafka = d.Name
		}
		keys = append(keys, k)
	}
	return keys
}

// setCore validates and records a setting of the key that d defines.
func (c *Config) setCore(d *metadata.ConfigDef, s Setting) error {
	text, err := fromFileSyntax(d, s.Value)
	if err != nil {
		return err
	}
	if d.File.ZeroIsDefault && text == "0" {
		delete(c.values, d.Name) // a source with a lower precedence may have set it
		return nil
	}
	value, reason := d.Parse(text)
	if reason != "" {
		return errors.New(reason)
	}
	c.values[d.Name] = value
	if d.Ignored() != "" {
		c.warnf(s, "no effect: %s", d.Ignored())
	}
	return checkMeaning(d.Name, value)
}

// fromFileSyntax converts text to the syntax of requests. Its errors are worded like those of the server's keys.
func fromFileSyntax(d *metadata.ConfigDef, text string) (string, error) {
	switch {
	case d.Type == event.ConfigTypeInt, d.Type == event.ConfigTypeLong:
		n, err := parseCoreNumber(d, text)
		return strconv.FormatInt(n, 10), err
	case d.Type == event.ConfigTypeBoolean && !strings.EqualFold(text, "true") && !strings.EqualFold(text, "false"):
		return "", fmt.Errorf("%q is neither true nor false", text)
	case d.Type == event.ConfigTypeString && d.Rule.OneOf != nil:
		return text, parseEnum(new(string), text, d.Rule.OneOf...)
	}
	return text, nil
}

func parseCoreNumber(d *metadata.ConfigDef, text string) (n int64, err error) {
	if whole, err := strconv.ParseInt(text, 10, 64); err == nil {
		if whole < 0 && d.File.AnyNegative {
			return -1, nil
		}
		if whole == 0 && (d.File.ZeroIsDefault || d.Rule.OrZero) {
			return 0, nil
		}
		text = strconv.FormatInt(whole, 10) // parseBytes does not accept -0
	}
	if value, reason := d.Parse(text); d.File.Float && reason == "" {
		return strconv.ParseInt(value, 10, 64)
	}
	lo, hi := fileRange(d)
	if d.File.Bytes {
		err = parseBytes(&n, text, uint64(max(lo, 0)), uint64(hi))
	} else {
		err = parseInt(&n, text, lo, hi)
	}
	return n, err
}

// fileRange returns the smallest and the largest value that a file may give a numeric key.
func fileRange(d *metadata.ConfigDef) (lo, hi int64) {
	lo, hi = math.MinInt64, math.MaxInt64
	if d.Type == event.ConfigTypeInt {
		lo, hi = math.MinInt32, math.MaxInt32
	}
	if d.Rule.Bounded {
		lo, hi = max(lo, d.Rule.Min), min(hi, d.Rule.Max)
	}
	if d.Name == metadata.MessageMaxBytes { // the store sets this limit
		hi = broker.LargestBatch()
	}
	return cmp.Or(d.File.Min, lo), hi
}

// checkMeaning rejects the values that the core would accept, but with another meaning than the operator's.
func checkMeaning(key, value string) error {
	switch key {
	case metadata.Authorizer:
		if value != "" && value != acl.StandardAuthorizer {
			return fmt.Errorf("%q is not supported: use %s", value, acl.StandardAuthorizer)
		}
	case metadata.ReplicaSelector:
		if value != "" && value != metadata.RackAwareSelector {
			return fmt.Errorf("%q is not supported: use %s, or remove the key", value, metadata.RackAwareSelector)
		}
	case metadata.SuperUsers:
		for _, p := range acl.SplitPrincipals(value) {
			if !strings.Contains(p, ":") || strings.Contains(p, ",User:") {
				return fmt.Errorf("%q is not a principal: use the form User:admin;User:backup", p)
			}
		}
	}
	return nil
}

// unitName returns the unit of a broker key, or "" if it has none.
func unitName(d *metadata.ConfigDef) string {
	switch last := d.Name[strings.LastIndex(d.Name, ".")+1:]; {
	case d.File.Bytes:
		return "bytes"
	case last == "ms":
		return "milliseconds"
	case last == "minutes", last == "hours":
		return last
	}
	return ""
}

func typeName(d *metadata.ConfigDef) string {
	choices := strings.Join(d.Rule.OneOf, ", ")
	switch d.Type {
	case event.ConfigTypeBoolean:
		return "boolean"
	case event.ConfigTypeInt, event.ConfigTypeShort, event.ConfigTypeLong:
		return "int"
	case event.ConfigTypeDouble:
		return "ratio"
	case event.ConfigTypeList:
		return strings.TrimSuffix("list of "+choices, " of ")
	}
	return cmp.Or(choices, "string")
}
