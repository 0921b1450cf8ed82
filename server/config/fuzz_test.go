package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
)

// FuzzProperties checks that configuration files round-trip through the parser.
func FuzzProperties(f *testing.F) {
	f.Add([]byte("# comment\nnode.id=3\nlisteners = PLAINTEXT://:9092, \\\n  PLAINTEXT://:9093\n!x\ndata.dir:C\\\\x\n"))
	f.Add([]byte("a=1\na=2"))
	f.Add([]byte("a=" + strings.Repeat("x\\\n", 5000))) // one long value
	f.Add([]byte("a=\x00\\\\\nb=\\\\\\\n=c"))
	file := fuzz.Decoder[[]Setting]{
		Decode: func(p []byte) ([]Setting, error) { return ParseProperties("x", string(p)) },
		Encode: func(settings []Setting) []byte {
			var b strings.Builder
			for _, s := range settings {
				fmt.Fprintf(&b, "%s=%s\n", strings.NewReplacer("=", `\=`, ":", `\:`).Replace(escape(s.Key)),
					escape(s.Value))
			}
			return []byte(b.String())
		},
		Same: func(list, again []Setting) bool {
			return slices.EqualFunc(list, again, func(a, b Setting) bool {
				return a.Key == b.Key && a.Value == b.Value
			})
		},
		Memory: fuzz.Memory{PerByte: 256}, // a four-byte line costs a slice entry, a map entry and a location
	}
	f.Fuzz(func(t *testing.T, p []byte) { file.Check(t, p) })
}

func escape(value string) string {
	var b strings.Builder
	for value != "" {
		r, n := utf8.DecodeRuneInString(value)
		if r == '\\' || unicode.IsSpace(r) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteString(value[:n])
		}
		value = value[n:]
	}
	return b.String()
}

// FuzzSetting checks that a value is either applied or rejected with an error that names the key.
func FuzzSetting(f *testing.F) {
	keys := Keys()
	for i, k := range keys {
		f.Add(uint8(i), k.Default)
	}
	f.Add(uint8(0), "-1")
	f.Fuzz(func(t *testing.T, key uint8, value string) {
		k := keys[int(key)%len(keys)]
		var c Config
		var err error
		fuzz.Memory{}.Check(t, len(value), func() {
			c, err = Load("", nil, []Setting{{Key: k.Name, Value: value, Where: "here"}})
		})
		if err != nil && !strings.HasPrefix(err.Error(), "here: "+k.Name) && !strings.HasPrefix(err.Error(), k.Name) {
			t.Fatalf("%s=%q: %v", k.Name, value, err)
		}
		if err == nil && !c.IsSet(k.Name) {
			t.Fatalf("%s=%q was accepted but is not marked as set", k.Name, value)
		}
	})
}

// FuzzAddress checks that addresses round-trip through the parser.
func FuzzAddress(f *testing.F) {
	for _, s := range []string{":9092", "PLAINTEXT://[::1]:0", "host:65535", "plaintext://0.0.0.0:9092"} {
		f.Add([]byte(s))
	}
	address := fuzz.Decoder[Address]{
		Decode: func(p []byte) (Address, error) { return ParseAddress(string(p)) },
		Encode: func(a Address) []byte { return []byte(a.String()) },
		Same:   func(a, again Address) bool { return a == again },
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		if a, ok := address.Check(t, p); ok {
			a.IsWildcard()
		}
	})
}
