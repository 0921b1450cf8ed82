// Package records implements the console clients `highwater produce` and `highwater consume`.
package records
