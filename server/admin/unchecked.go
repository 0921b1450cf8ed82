package admin

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// noteFailure records that the check for subject, usually a Finding.ID, is incomplete, unless err is nil. Another
// product has none of the conditions that Highwater's own operations report, so its refusal leaves nothing out.
func (c *Cluster) noteFailure(subject string, err error) {
	if err != nil && !errors.Is(err, ErrNotHighwater) {
		c.unchecked = append(c.unchecked, fmt.Sprintf("%s (%s)", subject, ErrorText(err)))
	}
}

// addUnchecked warns about the incomplete checks.
func (c *Cluster) addUnchecked() {
	c.add(finding.ChecksIncomplete, len(c.unchecked), fmt.Sprintf(
		"not checked for %s. Grant any permission that is missing, and repeat the check",
		summarize(c.unchecked)))
}

// IsIncomplete reports whether c has the warning finding.ChecksIncomplete.
func (c *Cluster) IsIncomplete() bool {
	return slices.ContainsFunc(c.Warnings, func(f Finding) bool { return f.ID == finding.ChecksIncomplete.ID })
}
