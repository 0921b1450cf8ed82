package filter

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func headers(pairs ...string) func(func([]byte, []byte) bool) {
	return func(yield func([]byte, []byte) bool) {
		for i := 0; i < len(pairs) && yield([]byte(pairs[i]), []byte(pairs[i+1])); i += 2 {
		}
	}
}

func match(t *testing.T, text string, r Record) (matched, opaque bool) {
	t.Helper()
	f, err := Parse(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return f.Match(r)
}

func TestMatch(t *testing.T) {
	r := Record{
		Key: []byte("\x00\xffk"), Headers: headers("trace-id", "7", "a.b", "x", "a.b", "y", "empty", ""),
		Value: []byte(` {"id": 12345678901234567891, "type": "sale", "long": "42", "price": 0.10, "paid": false,
			"note": null, "empty": "", "città": "Z\u00fcrich", "a b": {"1": {"2": 3}}, "\u0065sc": "\"",
			"items": [{"sku": "a", "n": 1}, {"sku": "b", "n": 20}], "tags": ["red"], "day": "2027-01-02"} `),
	}
	for want, filters := range map[bool][]string{
		true: {
			`value.id == 12345678901234567891`, `value.id > 12345678901234567890`, `value.type == 'sale'`,
			`value.long == 42`, `value.long == "42"`, `value.price == 0.1`, `value.price<=1e-1`, `value.price > -1`,
			`value.paid == false`, `value.note == null`, `value.absent == null`, `value.absent != 1`,
			`value.empty == ""`, `value.empty != null`, `value.città == "Zürich"`, `value.città contains "ZÜR"`,
			`value["a b"].1.2 == 3`, `value.esc == "\""`, `value.items[1].sku == "b"`, `value.items[*].n > 10`,
			`value.tags contains "red"`, `value.day >= "2027-01"`, `value.type.deeper == null`, `value != null`,
			`key == 0x00ff6b`, `key contains 0xFF`, `headers.trace-id == 7`, `headers.a.b == "y"`,
			`headers["a.b"] == "x"`, `headers.absent == null`, `headers.empty != null`,
			`value.long == 42 || value.long == 1 && value.long == 2`, `NOT value.long == 1 AND !(key == null)`,
		},
		false: {
			`value.id == 12345678901234567892`, `value.type == "Sale"`, `value.type > 0`, `value.long < 5`,
			`value.paid == true`, `value.absent < 1`, `value.absent == ""`, `value.note contains ""`,
			`value.items[0].sku == "b"`, `value.items[2].sku != null`, `value.items[*].sku != "a"`,
			`value.items.sku == "a"`, `value.sku == "a"`, `value[0] != null`, `value == null`, `key contains 0xfe`,
			`headers.a == "x"`, `headers.a.b == null`, `(value.long == 42 or value.long == 1) and value.long == 2`,
		},
	} {
		for _, text := range filters {
			if got, opaque := match(t, text, r); got != want || opaque {
				t.Errorf("%s: got %v, opaque %v; want %v", text, got, opaque, want)
			}
		}
	}
}

func TestMatch_DataWithoutFields(t *testing.T) {
	for _, c := range []struct {
		filter          string
		value           []byte
		matched, opaque bool
	}{
		{`value == null`, nil, true, false},
		{`value.a == 1`, nil, false, false},
		{`value == null`, []byte{}, false, false},
		{`value == "plain"`, []byte(`plain`), true, false},
		{`value == "decoded"`, []byte(`"decoded"`), true, false},
		{`value > 9`, []byte(`10`), true, false},
		{`value > 9`, []byte(`1e99999999999`), false, false},
		{`value.a == 1`, []byte{}, false, true},
		{`value.a == 1`, []byte("\x00\x00\x00\x00\x01\x02"), false, true},
		{`value.a == 1`, []byte(`{"a":1,`), false, true},
		{`value.a == 1`, []byte(`{"a":1} and more`), false, true},
		{`value[0] == 1`, []byte(strings.Repeat("[", 1<<20)), false, true},
	} {
		if matched, opaque := match(t, c.filter, Record{Value: c.value}); matched != c.matched || opaque != c.opaque {
			t.Errorf("%s on %.20q: got %v, opaque %v; want %v, %v",
				c.filter, c.value, matched, opaque, c.matched, c.opaque)
		}
	}
}

func TestParse_ExplainsErrors(t *testing.T) {
	for _, c := range [][2]string{
		{``, "column 1: expected a field"},
		{`id == 1`, "such as value.id, but found id"},
		{`value.é = 1`, "column 9: expected ==, !=, <, <=, >, >= or contains, but found ="},
		{`value.a === 1`, "but found ==="},
		{`value.a`, "but found the end"},
		{`value. == 1`, "a name after the dot"},
		{`value.a == sale`, "expected text in quotes, a number"},
		{`value.a == "sale`, `but found "`},
		{`value.a < null`, "text in quotes or a number"},
		{`value.a contains 1`, "text in quotes or 0x"},
		{`value[-1] == 1`, "an index from 0"},
		{`value[0 == 1`, "expected ]"},
		{`key == 0xabc`, "pairs of hexadecimal digits"},
		{`headers == 1`, "the name of a header"},
		{`headers.a[0] == 1`, "column 8: expected the name of a header"},
		{`(key == 1`, "expected ), but found the end"},
		{`key == 1 key == 2`, "column 10: expected &&, ||"},
		{strings.Repeat("key == 1 || ", 16) + "key == 1", "17 comparisons"},
		{strings.Repeat("(", 1001), "1001 bytes"},
	} {
		if _, err := Parse(c[0]); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.40s: got error %v, want %q", c[0], err, c[1])
		}
	}
}

// Any sequence of tokens is rejected or can be evaluated, and exactly the values that are not JSON are opaque.
func TestMatch_ArbitraryInput(t *testing.T) {
	join := func(t *rapid.T, tokens string) string {
		return strings.Join(rapid.SliceOfN(rapid.SampledFrom(strings.Fields(tokens)), 0, 9).Draw(t, "tokens"), "")
	}
	rapid.Check(t, func(t *rapid.T) {
		r := Record{Value: []byte(join(t, `{"a": {"a":[ [ ] } ]} , 1 "a" null \`)), Headers: headers()}
		if f, err := Parse(join(t, `value key==1 headers .a . [ ] * ( ) ! && == < 1 "a" ' 0x null`)); err == nil {
			f.Match(r)
		}
		f, err := Parse(fmt.Sprintf("value.a%s == 1", join(t, ".a [0] [*]")))
		if err != nil {
			t.Fatal(err)
		}
		if _, opaque := f.Match(r); opaque == json.Valid(r.Value) {
			t.Fatalf("%s: got opaque %v", r.Value, opaque)
		}
	})
}
