package filter

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

// Limits on a filter, which bound the work for each record.
const (
	maxBytes       = 1000
	maxComparisons = 16
)

var (
	word = regexp.MustCompile(`^[\pL\pN_$@-]+$`)
	// token matches a string, a number with a fraction or exponent, a word, an operator or any other character. A
	// dot takes its name along, so that value.1.2 has no number.
	token = regexp.MustCompile(`^(?s:"(?:\\.|[^"\\])*"|'[^']*'|-?\d+(?:\.\d+)?[eE][-+]?\d+|-?\d+\.\d+|` +
		`\.?[\pL\pN_$@-]+|[=!<>]=*|&&|\|\||.)`)
)

// Parse parses a filter. Its error gives the column, what it expected there, and what it found.
func Parse(text string) (*Filter, error) {
	if len(text) > maxBytes {
		return nil, fmt.Errorf("the filter has %d bytes: shorten it to %d", len(text), maxBytes)
	}
	p := &parser{text: text}
	p.advance()
	matches := p.parseAny()
	if p.token != "" {
		p.fail("&&, || or the end of the filter")
	}
	if p.err == nil && p.comparisons > maxComparisons {
		return nil, fmt.Errorf("the filter has %d comparisons: use at most %d", p.comparisons, maxComparisons)
	}
	if p.err != nil {
		return nil, p.err
	}
	return &Filter{matches: matches}, nil
}

// parser descends recursively. After its first error, it behaves as if the text had ended.
type parser struct {
	text        string
	start       int    // of token in text
	token       string // the next one; empty at the end
	comparisons int
	err         error
}

func (p *parser) advance() {
	if p.err != nil {
		return
	}
	rest := strings.TrimLeft(p.text[p.start+len(p.token):], " \t\r\n")
	p.start, p.token = len(p.text)-len(rest), token.FindString(rest)
}

// accept consumes the next token if it is one of the choices.
func (p *parser) accept(choices ...string) bool {
	found := slices.Contains(choices, strings.ToLower(p.token))
	if found {
		p.advance()
	}
	return found
}

func (p *parser) expect(symbol string) {
	if !p.accept(symbol) {
		p.fail(symbol)
	}
}

func (p *parser) fail(expected string) {
	if p.err == nil {
		p.err = fmt.Errorf("invalid filter at column %d: expected %s, but found %.40s",
			1+utf8.RuneCountInString(p.text[:p.start]), expected, cmp.Or(p.token, "the end"))
	}
	p.token = ""
}

func (p *parser) parseAny() predicate {
	left := p.parseAll()
	if !p.accept("||", "or") {
		return left
	}
	right := p.parseAny()
	return func(e *evaluation) bool { return left(e) || right(e) }
}

func (p *parser) parseAll() predicate {
	left := p.parseTerm()
	if !p.accept("&&", "and") {
		return left
	}
	right := p.parseAll()
	return func(e *evaluation) bool { return left(e) && right(e) }
}

func negate(inner predicate) predicate { return func(e *evaluation) bool { return !inner(e) } }

func (p *parser) parseTerm() predicate {
	if p.accept("!", "not") {
		return negate(p.parseTerm())
	}
	if p.accept("(") {
		inner := p.parseAny()
		p.expect(")")
		return inner
	}
	p.comparisons++
	field, operator := p.parseField(), strings.ToLower(p.token)
	if !p.accept("==", "!=", "<", "<=", ">", ">=", "contains") {
		p.fail("==, !=, <, <=, >, >= or contains")
	}
	t := p.parseLiteral(strings.Replace(operator, "!", "=", 1))
	comparison := func(e *evaluation) bool { return field(e, t) }
	if operator == "!=" {
		return negate(comparison)
	}
	return comparison
}

// parseField returns a function that applies a test to the field.
func (p *parser) parseField() func(*evaluation, test) bool {
	switch {
	case p.accept("key"):
		path := p.parsePath()
		return func(e *evaluation, t test) bool { return e.testField(e.record.Key, path, t) }
	case p.accept("value"):
		path := p.parsePath()
		return func(e *evaluation, t test) bool { return e.testField(e.record.Value, path, t) }
	case p.accept("headers"):
		name := p.parseHeaderName()
		return func(e *evaluation, t test) bool { return e.testHeader(name, t) }
	}
	p.fail("a field that begins with key, value or headers, such as value.id")
	return nil
}

// parseHeaderName joins the steps of a path, because names of headers often have dots.
func (p *parser) parseHeaderName() string {
	before := *p
	path := p.parsePath()
	var names []string
	for _, s := range path {
		if s.index == byName {
			names = append(names, s.name)
		}
	}
	if p.err == nil && (len(names) == 0 || len(names) < len(path)) {
		*p = before
		p.fail(`the name of a header, as in headers.source or headers["trace id"]`)
	}
	return strings.Join(names, ".")
}

func (p *parser) parsePath() (path []step) {
	for {
		if name, ok := strings.CutPrefix(p.token, "."); ok {
			if !word.MatchString(name) {
				p.fail("a name after the dot")
			}
			p.advance()
			path = append(path, step{name, byName})
			continue
		}
		if !p.accept("[") {
			return path
		}
		name, isString := parseString(p.token)
		switch index, err := strconv.Atoi(p.token); {
		case isString:
			path = append(path, step{string(name), byName})
		case p.token == "*":
			path = append(path, step{index: every})
		case err == nil && index >= 0:
			path = append(path, step{index: index})
		default:
			p.fail("an index from 0, * or a name in quotes")
		}
		p.advance()
		p.expect("]")
	}
}

// parseString accepts a JSON string, or text in single quotes without escapes.
func parseString(token string) (text []byte, ok bool) {
	if len(token) >= 2 && token[0] == '\'' {
		return []byte(token[1 : len(token)-1]), true
	}
	text, err := jsontext.AppendUnquote(nil, []byte(token))
	return text, err == nil
}

// parseLiteral returns the test that compares a field with the next token. The operator is not !=.
func (p *parser) parseLiteral(operator string) (t test) {
	text, isString := parseString(p.token)
	digits, isHex := strings.CutPrefix(p.token, "0x")
	if isHex {
		var err error
		text, err = hex.DecodeString(digits)
		if err != nil {
			p.fail("pairs of hexadecimal digits after 0x")
		}
	}
	switch number := parseNumber([]byte(p.token)); {
	case operator == "contains" && isHex:
		t = func(field []byte) bool { return field != nil && bytes.Contains(field, text) }
	case operator == "contains" && isString:
		t = containsText(text)
	case operator == "contains":
		p.fail("text in quotes or 0x and bytes")
	case isString || isHex:
		t = compareText(operator, text)
	case number != nil:
		t = compareNumber(operator, number)
	case operator != "==":
		p.fail("text in quotes or a number")
	case p.token == "true" || p.token == "false":
		t = compareText(operator, []byte(p.token))
	case p.token == "null":
		t = func(field []byte) bool { return field == nil }
	default:
		p.fail("text in quotes, a number, true, false, null or 0x and bytes")
	}
	p.advance()
	return t
}
