package cli

import (
	"strings"
	"testing"
)

func TestOutput_EscapesNames(t *testing.T) {
	const name = "a\x1b[31m\n\tb"
	var b strings.Builder
	Table(&b, func(row func(...any)) { row(name, []string{name}, Text(name)) })
	Linef(&b, "%s %-3d %q\n%s", name, 7, name, Message(name))
	const want = `"a\x1b[31m\n\tb"  "[a\x1b[31m\n\tb]"  "a\x1b[31m\n\tb"
a\x1b[31m\n\tb 7   "a\x1b[31m\n\tb"
a\x1b[31m
	b
`
	if b.String() != want {
		t.Errorf("got %q, want %q", b.String(), want)
	}
}
