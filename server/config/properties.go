package config

import (
	"errors"
	"fmt"
	"strings"
)

// ParseProperties parses server.properties syntax: one KEY=VALUE or KEY:VALUE per line, comments starting with # or
// !, and a trailing backslash to continue a line. Duplicate keys and escapes other than a doubled backslash are
// errors. name is the file name for error messages, which never quote a value because it may be a password.
func ParseProperties(name, text string) ([]Setting, error) {
	var settings []Setting
	first := make(map[string]int)
	lines := strings.Split(text, "\n")
	for at := 0; at < len(lines); at++ {
		number := at + 1
		line := strings.TrimSpace(lines[at])
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		if isContinued(line) {
			line, at = joinLines(lines, at)
		}
		where := fmt.Sprintf("%s:%d", name, number)
		split := strings.IndexAny(line, "=:")
		if split < 0 {
			return nil, fmt.Errorf("%s: the line is not KEY=VALUE", where)
		}
		key := strings.TrimSpace(line[:split])
		value, err := unescape(strings.TrimSpace(line[split+1:]))
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", where, key, err)
		}
		if first[key] != 0 {
			return nil, fmt.Errorf("%s: %s is already set on line %d", where, key, first[key])
		}
		first[key] = number
		settings = append(settings, Setting{Key: key, Value: value, Where: where})
	}
	return settings, nil
}

// isContinued reports whether line ends with an unescaped backslash.
func isContinued(line string) bool {
	return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1
}

// joinLines joins lines[at] with its continuation lines and returns the index of the last one.
func joinLines(lines []string, at int) (whole string, last int) {
	var b strings.Builder
	for {
		line := strings.TrimSpace(lines[at])
		if !isContinued(line) || at+1 == len(lines) {
			b.WriteString(line)
			return b.String(), at
		}
		b.WriteString(line[:len(line)-1])
		at++
	}
}

// unescape replaces doubled backslashes with single ones.
func unescape(value string) (string, error) {
	pieces := strings.Split(value, `\\`)
	for _, piece := range pieces {
		if strings.Contains(piece, `\`) {
			return "", errors.New(`a backslash must be escaped as \\`)
		}
	}
	return strings.Join(pieces, `\`), nil
}
