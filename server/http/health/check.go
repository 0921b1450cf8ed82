package health

import (
	"strings"
)

// Check is the result of one health check.
type Check struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"` // set if the check failed
	// Public, if it is set, replaces Reason for a caller who may not learn the names of topics, groups and users.
	Public string `json:"-"`
}

// WithPublic returns c with the given Public.
func (c Check) WithPublic(reason string) Check {
	c.Public = reason
	return c
}

// Passed returns a successful check.
func Passed(name string) Check { return Check{Name: name, OK: true} }

// Failed returns a check that failed for the given reason.
func Failed(name, reason string) Check { return Check{Name: name, Reason: reason} }

// Reasons describes the failed checks on one line. It returns "" if all passed.
func Reasons(checks []Check) string {
	var reasons []string
	for _, c := range checks {
		if !c.OK {
			reasons = append(reasons, c.Name+": "+strings.ReplaceAll(c.Reason, "\n", " "))
		}
	}
	return strings.Join(reasons, "; ")
}
