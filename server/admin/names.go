package admin

import (
	"fmt"
	"strings"
	"unicode"
)

// CheckName rejects a name that looks like another one, as after copying it from a page. Brokers would store it, but
// it would match nothing. what is the kind of name, such as "user".
func CheckName(what, name string) error {
	switch isInvisible := func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Cf) }; {
	case strings.TrimSpace(name) != name:
		return fmt.Errorf("%w: the %s %.100q begins or ends with a space: remove it", ErrInvalidArgument, what, name)
	case strings.ContainsFunc(name, isInvisible):
		return fmt.Errorf("%w: the %s %+.100q has an invisible character: retype it", ErrInvalidArgument, what, name)
	case strings.HasPrefix(name, "“") || strings.HasPrefix(name, "‘"):
		return fmt.Errorf("%w: the %s %.100s has typographic quotes: remove them", ErrInvalidArgument, what, name)
	}
	return nil
}
