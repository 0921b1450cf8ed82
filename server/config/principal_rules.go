package config

import (
	"fmt"
	"regexp"
	"strings"
)

// PrincipalRules derives user names from the subjects of certificates (KIP-371).
type PrincipalRules []principalRule

type principalRule struct {
	pattern     *regexp.Regexp // nil for DEFAULT
	replacement string
	letterCase  string // "L", "U" or ""
}

var (
	ruleSyntax     = regexp.MustCompile(`^\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)
	groupReference = regexp.MustCompile(`\$(\d+)`)
)

func parsePrincipalRules(text string) (rules PrincipalRules, err error) {
	if text == "DEFAULT" { // the usual value; each match below can allocate 36 KiB
		return PrincipalRules{{}}, nil
	}
	for text != "" || len(rules) == 0 {
		m := ruleSyntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("%q is neither DEFAULT nor RULE:PATTERN/REPLACEMENT/[L|U]", text)
		}
		// Without braces, Go would read $1_x as a group called 1_x.
		replacement := groupReference.ReplaceAllString(strings.ReplaceAll(m[3], `\/`, "/"), "$${$1}")
		rule := principalRule{replacement: replacement, letterCase: m[4]}
		if m[1] == "" {
			rule.pattern, err = regexp.Compile("^(?:" + m[2] + ")$")
			if err != nil {
				return nil, err
			}
		}
		rules, text = append(rules, rule), text[len(m[0]):]
	}
	return rules, nil
}

// Apply returns the user name for a distinguished name in RFC 2253 form, or "" if no rule matches.
func (rules PrincipalRules) Apply(subject string) string {
	for _, r := range rules {
		if r.pattern == nil {
			return subject
		}
		if !r.pattern.MatchString(subject) {
			continue
		}
		name := r.pattern.ReplaceAllString(subject, r.replacement)
		switch r.letterCase {
		case "L":
			return strings.ToLower(name)
		case "U":
			return strings.ToUpper(name)
		}
		return name
	}
	return ""
}
