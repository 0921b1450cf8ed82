package coordinator

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// A State pauses for RegexPause after RegexStep units of matching. A name costs its length times the size of the
// expression.
const (
	RegexStep  = 1 << 19
	RegexPause = 10 * event.Millisecond
)

// maxRegexBytes limits the text of an expression, which is parsed before its size is known.
const maxRegexBytes = 1<<15 - 1

// maxRegexSize limits the size of a client's expression with its repetitions expanded, because matching time is
// proportional to it.
const maxRegexSize = 4096

// maxRegexUnicode limits the Unicode classes and ranges of an expression, because parsing one can take
// milliseconds.
const maxRegexUnicode = 8

// CompileRegex returns a function that reports whether a whole name matches expr. Like Kafka, it accepts RE2 syntax.
// A match takes time proportional to size times the length of the name.
func CompileRegex(expr string) (matches func(name string) bool, size int, err error) {
	if len(expr) > maxRegexBytes {
		return nil, 0, fmt.Errorf("it has %d bytes, and the limit is %d", len(expr), maxRegexBytes)
	}
	n := strings.Count(expr, `\p`) + strings.Count(expr, `\P`) + strings.Count(expr, `\x{`)
	for i, r := range expr {
		if r > 0x7f && i > 0 && expr[i-1] == '-' { // may end a range
			n++
		}
	}
	if n > maxRegexUnicode {
		return nil, 0, fmt.Errorf("it has %d Unicode classes and ranges, and the limit is %d", n, maxRegexUnicode)
	}
	tree, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return nil, 0, err
	}
	size = regexSize(tree)
	if size > maxRegexSize {
		return nil, 0, fmt.Errorf("it expands to %d elements, and the limit is %d", size, maxRegexSize)
	}
	re, err := regexp.Compile(expr)
	if err != nil {
		return nil, 0, err
	}
	re.Longest()
	return func(name string) bool { return re.FindString(name) == name }, size, nil
}

func regexSize(re *syntax.Regexp) int {
	n := 1
	if re.Op == syntax.OpLiteral {
		n = len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += regexSize(sub) * max(re.Min, re.Max, 1)
	}
	return n
}
