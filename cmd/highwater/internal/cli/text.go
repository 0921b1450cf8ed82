package cli

import "strconv"

// Text formats a string that a client chose. It quotes one that could disturb a table or a terminal.
func Text(s string) string {
	if s == "" {
		return "-"
	}
	if quoted := strconv.Quote(s); len(quoted) != len(s)+2 {
		return quoted
	}
	return s
}
