package metadata

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Parse parses text by the rules of Kafka's ConfigDef.parseType and validates the result. It returns the value in
// canonical form, or an error message if the value is invalid or unsupported.
//
// Images and Settings hold only canonical values: "true" or "false", plain decimal numbers, and lists without spaces
// or duplicates.
func (d *ConfigDef) Parse(text string) (value, reason string) {
	if limit := MaxValue(d.Name); len(text) > limit {
		return "", fmt.Sprintf("Invalid value for configuration %s: it is longer than %d bytes.", d.Name, limit)
	}
	value, reason = d.parseType(trim(text))
	if reason != "" {
		return "", fmt.Sprintf("Invalid value %q for configuration %s: %s.", text, d.Name, reason)
	}
	if reason := checkStreamsConfig(d.Name, text); reason != "" {
		return "", reason
	}
	return value, ""
}

func (d *ConfigDef) parseType(text string) (value, reason string) {
	switch d.Type {
	case event.ConfigTypeBoolean:
		value = strings.ToLower(text)
		if value != "true" && value != "false" {
			return "", "it must be true or false"
		}
		return value, ""
	case event.ConfigTypeInt:
		return d.Rule.parseNumber(text, 32)
	case event.ConfigTypeLong:
		if d.File.Float {
			text = roundDown(text)
		}
		return d.Rule.parseNumber(text, 64)
	case event.ConfigTypeDouble:
		return parseRatio(text)
	case event.ConfigTypeList:
		return d.Rule.parseList(text)
	}
	if d.Name == ConnectionOverrides {
		_, reason = ParseConnectionOverrides(text)
		return text, reason
	}
	return text, d.Rule.checkChoice(text)
}

// trim removes surrounding spaces and control characters, like Java's String.trim.
func trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return r <= ' ' })
}

func (r Rule) parseNumber(text string, bits int) (value, reason string) {
	n, err := strconv.ParseInt(text, 10, bits)
	switch {
	case err != nil:
		return "", fmt.Sprintf("it must be a whole number of %d bits", bits)
	case r.OrZero && n == 0:
	case r.OrZero && n < r.Min:
		return "", fmt.Sprintf("it must be 0 or at least %d", r.Min)
	case r.Bounded && n < r.Min:
		return "", fmt.Sprintf("it must be at least %d", r.Min)
	case r.Bounded && n > r.Max:
		return "", fmt.Sprintf("it must be at most %d", r.Max)
	}
	return strconv.FormatInt(n, 10), ""
}

func (r Rule) parseList(text string) (value, reason string) {
	if text == "" || r.Replicas && text == "*" {
		return text, ""
	}
	var list []string
	seen := map[string]bool{}
	for element := range strings.SplitSeq(text, ",") {
		element = trim(element)
		if element == "" {
			return "", "it must not have empty elements"
		}
		if reason := r.checkChoice(element); reason != "" {
			return "", reason
		}
		if r.Replicas {
			element = parseReplica(element)
			if element == "" {
				return "", "it must be * or a list of PARTITION:BROKER"
			}
		}
		if !seen[element] {
			list, seen[element] = append(list, element), true
		}
	}
	return strings.Join(list, ","), ""
}

func (r Rule) checkChoice(value string) string {
	if r.OneOf == nil || slices.Contains(r.OneOf, value) {
		return ""
	}
	return "it must be one of " + strings.Join(r.OneOf, ", ")
}

// parseDouble converts a number in the syntax of Java's Double.parseDouble to its shortest form without an exponent.
func parseDouble(text string) (decimal string, ok bool) {
	if n := len(text) - 1; n > 0 && strings.Contains("dDfF", text[n:]) {
		text = text[:n]
	}
	f, err := strconv.ParseFloat(text, 64)        //pure:ok correctly rounded everywhere, and never used in arithmetic
	decimal = strconv.FormatFloat(f, 'f', -1, 64) //pure:ok the shortest decimal form is the same on every platform
	return decimal, err == nil && !strings.Contains(text, "_")
}

// parseRatio parses a number from 0 to 1 like parseDouble. The value is "0.DIGITS" or "1.0".
func parseRatio(text string) (value, reason string) {
	value, ok := parseDouble(text)
	if value == "0" || value == "-0" || value == "1" {
		value = strings.TrimPrefix(value, "-") + ".0"
	}
	if !ok || value != "1.0" && !strings.HasPrefix(value, "0.") {
		return "", "it must be a decimal number from 0 to 1"
	}
	return value, ""
}

// maxRounded limits the result of roundDown. Kafka's way to set no limit is the largest double.
const maxRounded = 1 << 50

// roundDown converts a floating-point number that is not negative to a whole one. It leaves any other text unchanged.
func roundDown(text string) string {
	decimal, ok := parseDouble(text)
	whole, _, _ := strings.Cut(decimal, ".")
	if !ok || strings.Trim(whole, "0123456789") != "" {
		return text
	}
	n, _ := strconv.ParseInt(whole, 10, 64) // the largest int64 if it is out of range
	return strconv.FormatInt(min(n, maxRounded), 10)
}
