package coordinator

import (
	"fmt"
	"regexp"
	"regexp/syntax"
)

// maxRegexSize limits the size of a client's expression with its repetitions expanded, because matching time is
// proportional to it.
const maxRegexSize = 4096

// CompileRegex returns a function that reports whether a whole name matches expr. Like Kafka, it accepts RE2 syntax.
func CompileRegex(expr string) (func(name string) bool, error) {
	tree, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if size := regexSize(tree); size > maxRegexSize {
		return nil, fmt.Errorf("it expands to %d elements, and the limit is %d", size, maxRegexSize)
	}
	re, err := regexp.Compile(expr)
	if err != nil {
		return nil, err
	}
	re.Longest()
	return func(name string) bool { return re.FindString(name) == name }, nil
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
