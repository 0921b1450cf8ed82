package group

import (
	"fmt"
	"regexp"
	"regexp/syntax"

	"github.com/highwater-log/highwater/core/metadata"
)

// maxRegexSize limits the size of a subscription's expression with its repetitions expanded, because matching time is
// proportional to it.
const maxRegexSize = 4096

// compileRegex compiles a subscription. Like Kafka, it accepts RE2 syntax.
func compileRegex(expr string) (*regexp.Regexp, error) {
	tree, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if size := regexSize(tree); size > maxRegexSize {
		return nil, fmt.Errorf("it expands to %d elements, and the limit is %d", size, maxRegexSize)
	}
	return regexp.Compile(expr)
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

// matchTopics returns the topics whose whole name matches expr. An invalid expression matches none.
func matchTopics(im *metadata.Image, expr string) (names []string) {
	re, err := compileRegex(expr)
	if err != nil {
		return nil
	}
	re.Longest()
	for t := range im.Topics() {
		if re.FindString(t.Name) == t.Name {
			names = append(names, t.Name)
		}
	}
	return names
}
