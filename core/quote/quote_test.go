package quote

import "testing"

func TestQuote(t *testing.T) {
	for _, c := range []struct{ in, text, shell string }{
		{"", "", "''"},
		{"a-1/b.c", "a-1/b.c", "a-1/b.c"},
		{"Job$1", "Job$1", "'Job$1'"},
		{`é "it's"`, `é "it's"`, `'é "it'\''s"'`},
		{"a\x1b[31m\n'b", `a\x1b[31m\n'b`, `$'a\033[31m\012\047b'`},
		{"\u202e\xff\t", `\u202e\xff\t`, `$'\342\200\256\377\011'`},
	} {
		if text, shell := Text(c.in), Shell(c.in); text != c.text || shell != c.shell {
			t.Errorf("%q: Text = %s and Shell = %s, want %s and %s", c.in, text, shell, c.text, c.shell)
		}
	}
}
