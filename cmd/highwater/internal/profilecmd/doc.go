// Package profilecmd implements `highwater profile`, which manages the named client files that package cli applies to
// every command (docs/internals/design/cluster.md#deployment). It contacts no cluster.
package profilecmd
