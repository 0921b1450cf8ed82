package filter

import "testing"

func TestSearch(t *testing.T) {
	for _, c := range []struct {
		text, data string
		want       bool
	}{
		{"Müller", `{"name": "Zo\u00eb M\u00fcller"}`, true},
		{"müller", `log: {"body":"{\"n\":\"M\\u00DCLLER\"}"}`, true},
		{"Müller", "Mu\u0308ller", true},
		{`say "hi" 😀`, `"say \"hi\" \ud83d\ude00"`, true},
		{`\u00fc`, `"M\u00fcller"`, true},
		{`c:\new`, `C:\new`, true},
		{"a/b", `"\ud83d a\/b"`, true},
		{"0x00ff", "a\x00\xff", true},
		{"0x00ff", "0x00FF", true},
		{"0x", "a", false},
		{"Muller", `"M\u00fcller" \u00 \`, false},
	} {
		if got := Search(c.text)([]byte(c.data)); got != c.want {
			t.Errorf("%q in %q: got %t, want %t", c.text, c.data, got, c.want)
		}
	}
}
