package config

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"unicode"
)

// ParseProperties parses the syntax of java.util.Properties: one KEY=VALUE, KEY:VALUE or KEY VALUE per line, comments
// starting with # or !, escapes in values, and a trailing backslash to continue a line. It returns the valid lines, and
// Problems for the others. name is the file name for those, which never quote a value because it may be a password.
func ParseProperties(name, text string) ([]Setting, error) {
	var settings []Setting
	var problems Problems
	lines := strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n")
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
		key, rest, ok := splitProperty(line)
		if !ok {
			problems = append(problems, Problem{Where: where, Message: "the line is not KEY=VALUE"})
		} else if value, err := unescape(rest); err != nil {
			problems.add(Setting{Key: key, Where: where}, err)
		} else {
			settings = append(settings, Setting{Key: key, Value: value, Where: where})
		}
	}
	return settings, problems.orNil()
}

// ReadProperties reads a file and parses it with ParseProperties.
func ReadProperties(name string) ([]Setting, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return ParseProperties(name, string(text))
}

func splitProperty(line string) (key, value string, ok bool) {
	at := strings.IndexAny(line, "=: \t")
	if at <= 0 || !unicode.IsLetter(rune(line[0])) || line[0] > unicode.MaxASCII {
		return "", "", false
	}
	value = strings.TrimSpace(line[at:])
	if value != "" && (value[0] == '=' || value[0] == ':') {
		value = strings.TrimSpace(value[1:])
	}
	return line[:at], value, true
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

// unescape resolves escapes. Unlike Java, it does not drop a backslash before an arbitrary letter, as in C:\data.
func unescape(value string) (string, error) {
	var b strings.Builder
	for {
		before, rest, found := strings.Cut(value, `\`)
		b.WriteString(before)
		if !found {
			return b.String(), nil
		}
		if rest != "" && strings.Contains(`\:=#!"' ,;/$`, rest[:1]) {
			b.WriteByte(rest[0])
			value = rest[1:]
			continue
		}
		r, _, tail, err := strconv.UnquoteChar(value[len(before):], 0)
		if err != nil || !strings.Contains("tnrfu", rest[:1]) {
			return "", errors.New(`a backslash must be escaped as \\`)
		}
		b.WriteRune(r)
		value = tail
	}
}
