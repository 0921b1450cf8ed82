// Package profilecmd implements `highwater profile`, which manages the named client files that package cli applies to
// every command (ADR 0157). It contacts no cluster.
package profilecmd
