//go:build !mutants

package simtool

import "github.com/spf13/cobra"

// mutantCommands returns no commands without the mutants build tag.
func mutantCommands() []*cobra.Command { return nil }

// AddMutantFlag does nothing without the mutants build tag.
func AddMutantFlag(*cobra.Command) {}

func enabledMutant() string { return "" }

func enableMutant(string) {}
