// Package quote keeps the text that users choose from being interpreted by a terminal or a shell.
package quote

import (
	"fmt"
	"strconv"
	"strings"
)

// isHidden reports whether r is a control character, is invisible, or stands for a byte that is not UTF-8.
func isHidden(r rune) bool { return r == '\uFFFD' || !strconv.IsPrint(r) }

// Text returns s with Go's escapes, such as \n and \x1b, in place of the characters that are not printable.
func Text(s string) string {
	var b strings.Builder
	for {
		start := strings.IndexFunc(s, isHidden)
		if start < 0 {
			return b.String() + s
		}
		rest := strings.TrimLeftFunc(s[start:], isHidden)
		quoted := strconv.Quote(s[start : len(s)-len(rest)])
		b.WriteString(s[:start] + quoted[1:len(quoted)-1])
		s = rest
	}
}

// Shell returns word as one word of a POSIX shell, on one line.
func Shell(word string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:@=,/"
	switch {
	case word != "" && strings.Trim(word, plain) == "":
		return word
	case !strings.ContainsFunc(word, isHidden):
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	quoted := []byte("$'")
	for _, c := range []byte(word) {
		if c < ' ' || c > '~' || c == '\'' || c == '\\' {
			quoted = fmt.Appendf(quoted, `\%03o`, c)
		} else {
			quoted = append(quoted, c)
		}
	}
	return string(quoted) + "'"
}
