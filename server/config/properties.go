package config

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/highwater-log/highwater/server/textfile"
)

// maxFileBytes limits a properties file.
const maxFileBytes = 4 << 20

var (
	lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	// bareKey matches a key that may stand alone, for an empty value. Other text on its own may be a stray password.
	bareKey = regexp.MustCompile(`^[a-z]+(\.[a-z0-9_]+)+$`)
)

// ParseProperties parses the syntax of java.util.Properties: one KEY=VALUE, KEY:VALUE or KEY VALUE per line, comments
// starting with # or !, escapes, and a trailing backslash to continue a line. It returns the valid lines, and Problems
// for the others. name is the file name for those, which never quote a value because it may be a password.
func ParseProperties(name, text string) ([]Setting, error) {
	var settings []Setting
	var problems Problems
	lines := strings.Split(lineEnds.Replace(text), "\n")
	for at := 0; at < len(lines); at++ {
		number := at + 1
		line := strings.TrimSpace(lines[at])
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		line, at = joinLines(lines, at)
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
	text, err := textfile.Read(name, maxFileBytes)
	if err != nil {
		return nil, err
	}
	return ParseProperties(name, string(text))
}

// splitProperty returns the key of a line, and its value with the escapes unresolved.
func splitProperty(line string) (key, value string, ok bool) {
	at := 0
	for ; at < len(line) && !strings.Contains("=: \t\f", line[at:at+1]); at++ {
		if line[at] == '\\' {
			at++
		}
	}
	key, err := unescape(line[:at])
	if err != nil || key == "" || !unicode.IsLetter(rune(key[0])) || key[0] > unicode.MaxASCII {
		return "", "", false
	}
	value = strings.TrimLeftFunc(line[at:], unicode.IsSpace)
	ok = value != "" || bareKey.MatchString(key)
	if value != "" && (value[0] == '=' || value[0] == ':') {
		value = strings.TrimLeftFunc(value[1:], unicode.IsSpace)
	}
	// Kafka trims values. A space that is escaped stays.
	trimmed := strings.TrimRightFunc(value, unicode.IsSpace)
	if isContinued(trimmed) {
		return key, value[:len(trimmed)+1], ok
	}
	return key, trimmed, ok
}

// isContinued reports whether line ends with an unescaped backslash.
func isContinued(line string) bool {
	return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1
}

// joinLines joins lines[at] with its continuation lines and returns the index of the last one.
func joinLines(lines []string, at int) (whole string, last int) {
	var b strings.Builder
	for ; at < len(lines); at++ {
		line := strings.TrimLeftFunc(lines[at], unicode.IsSpace)
		if !isContinued(line) {
			b.WriteString(line)
			break
		}
		b.WriteString(line[:len(line)-1])
	}
	return b.String(), at
}

// unescape resolves escapes. Unlike Java, it does not drop a backslash before an arbitrary letter, as in C:\data.
func unescape(value string) (string, error) {
	if !utf8.ValidString(value) {
		return "", errors.New(`the value is not UTF-8: save the file as UTF-8, or write such characters as \uXXXX`)
	}
	var b strings.Builder
	for {
		before, rest, found := strings.Cut(value, `\`)
		b.WriteString(before)
		if !found {
			return b.String(), nil
		}
		r, size := utf8.DecodeRuneInString(rest)
		if i := strings.IndexRune("tnrf", r); i >= 0 {
			r = rune("\t\n\r\f"[i])
		} else if r == 'u' {
			r, size = parseUnit(rest, "u"), len("uXXXX")
			if utf16.IsSurrogate(r) {
				r, size = utf16.DecodeRune(r, parseUnit(rest[size:], `\u`)), len(`uXXXX\uXXXX`)
				if r == unicode.ReplacementChar {
					return "", errors.New(`a \u escape is half of a surrogate pair: add the other half`)
				}
			}
		} else if unicode.IsLetter(r) || unicode.IsDigit(r) {
			r = -1
		}
		if r < 0 {
			return "", errors.New(`a backslash must be escaped as \\`)
		}
		b.WriteRune(r)
		value = rest[size:]
	}
}

// parseUnit returns the UTF-16 code unit whose four digits follow prefix at the start of text, or -1.
func parseUnit(text, prefix string) rune {
	if digits, ok := strings.CutPrefix(text, prefix); ok && len(digits) >= 4 {
		if n, err := strconv.ParseUint(digits[:4], 16, 16); err == nil {
			return rune(n)
		}
	}
	return -1
}
