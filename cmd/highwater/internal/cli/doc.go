// Package cli provides what all highwater commands share: exit codes, argument checks, output formats, progress
// display and broker connection flags.
package cli
