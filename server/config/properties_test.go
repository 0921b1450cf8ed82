package config

import (
	"strings"
	"testing"
)

// The values are those of java.util.Properties.
func TestParseProperties_AgreesWithJava(t *testing.T) {
	for text, want := range map[string]string{
		"# one\ra=1\rb=2\r":     "a=1|b=2|",
		"a=1,\\\r\n  2,\\\r3":   "a=1,2,3|",
		`a=\ud83d\ude00\u00e9`:  "a=😀é|",
		"a\f1":                  "a=1|",
		`a\:\ \u0041 = \@\t`:    "a: A=@\t|",
		"a=1\\ \nb=2":           "a=1 |b=2|",
		"a=1\\":                 "a=1|",
		"a=1\\\n\nb=2":          "a=1|b=2|",
		"# c\\\na=1\\\n# no":    "a=1# no|",
		"broker.rack\n# \xe9\n": "broker.rack=|",
	} {
		settings, err := ParseProperties("f", text)
		got := ""
		for _, s := range settings {
			got += s.Key + "=" + s.Value + "|"
		}
		if got != want || err != nil {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		`a=\ud83d`: "surrogate", `a=\u12`: "backslash", "a=Z\xfcrich": "not UTF-8", "hunter2": "KEY=VALUE",
	} {
		if _, err := ParseProperties("f", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
