package config

import (
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/metadata"
)

// DidYouMean returns `: did you mean "X"?` for the closest of names, or "" if none is close.
func DidYouMean(name string, names []string) string {
	plain := func(s string) string { return strings.ToLower(strings.TrimLeft(s, "-")) }
	best, least := "", len(plain(name))/3+1
	for _, n := range names {
		if d := metadata.EditDistance(plain(name), plain(n)); d < least {
			best, least = n, d
		}
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf(": did you mean %q?", best)
}
