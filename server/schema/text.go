package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// textSize bounds what a parser builds.
type textSize struct{ values, containers, depth int }

// measureText limits JSON or Protobuf text before a recursive parser sees it.
func measureText(text []byte) (size textSize, _ error) {
	depth, dots := 0, 0
	skipTo := func(i int, end string) int {
		before, _, _ := bytes.Cut(text[i:], []byte(end))
		return i + len(before) + len(end) - 1
	}
	for i := 0; i < len(text); i++ {
		switch c := text[i]; c {
		case '"', '\'':
			for i++; i < len(text) && text[i] != c; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case '/':
			if bytes.HasPrefix(text[i:], []byte("//")) {
				i = skipTo(i+2, "\n")
			} else if bytes.HasPrefix(text[i:], []byte("/*")) {
				i = skipTo(i+2, "*/")
			}
		case '{', '[', '<':
			depth, dots = depth+1, 0
			size = textSize{size.values + 1, size.containers + 1, max(size.depth, depth)}
		case '}', ']', '>':
			depth = max(depth-1, 0)
		case '.': // the name of a Protobuf option nests without brackets
			dots++
		case ',', ';':
			dots = 0
			size.values++
		case ':':
			dots = 0
		}
		if depth > MaxDepth || dots > MaxDepth {
			return size, errTooDeep
		}
	}
	if size.values > maxDecodedValues {
		return size, errTooComplex
	}
	return size, nil
}

// parseJSON parses exactly one value, with numbers as json.Number.
func parseJSON(text []byte) (any, error) {
	if _, err := measureText(text); err != nil {
		return nil, err
	}
	return parseMeasuredJSON(text)
}

// parseMeasuredJSON is parseJSON for text that measureText has accepted.
func parseMeasuredJSON(text []byte) (any, error) {
	if !utf8.Valid(text) {
		return nil, errors.New("invalid JSON: not UTF-8")
	}
	v, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	return v, walkJSON("", v, checkNumber)
}

// parseSchemaJSON also limits names, because compilers copy them into the names of nested declarations.
func parseSchemaJSON(text string) (any, error) {
	v, err := parseJSON([]byte(text))
	if err != nil {
		return nil, err
	}
	return v, walkJSON("", v, func(key string, v any) error {
		if name, _ := v.(string); key == "name" || key == "namespace" || key == "$id" || key == "id" {
			key = name
		}
		if len(key) > maxName {
			return fmt.Errorf("name %.40s... exceeds %d bytes", key, maxName)
		}
		return nil
	})
}

// checkNumber rejects a number that is expensive in exact arithmetic.
func checkNumber(_ string, v any) error {
	n, _ := v.(json.Number)
	e := strings.IndexAny(string(n), "eE")
	if len(n) > 1000 || e >= 0 && len(strings.TrimLeft(string(n[e+1:]), "+-0")) > 3 {
		return fmt.Errorf("number %.40s has more than 1000 digits", n)
	}
	return nil
}

// walkJSON visits v and every value inside it, with its key if it is a member of an object.
func walkJSON(key string, v any, visit func(key string, v any) error) error {
	switch v := v.(type) {
	case []any:
		if err := every(v, func(item any) error { return walkJSON("", item, visit) }); err != nil {
			return err
		}
	case map[string]any:
		for key, item := range v {
			if err := walkJSON(key, item, visit); err != nil {
				return err
			}
		}
	}
	return visit(key, v)
}
