package cli

import (
	"cmp"
	"fmt"
	"io"
	"strconv"

	"github.com/highwater-log/highwater/core/quote"
)

// Text formats a string that a client chose as Table does, and an empty one as a dash.
func Text(s string) string { return cmp.Or(cell(s), "-") }

// cell quotes s if it could disturb a table or a terminal.
func cell(s string) string {
	if quote.Text(s) != s {
		return strconv.Quote(s)
	}
	return s
}

// Linef writes a formatted line, and escapes what is not printable in its arguments, except with the format "%s",
// which is for text that is complete. It ignores write errors: it is meant for progress messages and for text that
// Output.Print buffers.
func Linef(w io.Writer, format string, args ...any) {
	if format == "%s" {
		_, _ = fmt.Fprintf(w, format+"\n", args...)
		return
	}
	safe := make([]any, len(args))
	for i, arg := range args {
		safe[i] = escaped{arg}
	}
	_, _ = fmt.Fprintf(w, format+"\n", safe...)
}

// Message is an argument of Linef whose line breaks are intended.
type Message string

// escaped formats a value as usual, and then applies quote.Text.
type escaped struct{ value any }

func (e escaped) Format(f fmt.State, verb rune) {
	escape := quote.Text
	if _, ok := e.value.(Message); ok {
		escape = quote.Lines
	}
	_, _ = io.WriteString(f, escape(fmt.Sprintf(fmt.FormatString(f, verb), e.value))) // It writes to memory.
}
