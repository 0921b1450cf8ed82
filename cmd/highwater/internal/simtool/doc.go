// Package simtool implements `highwater sim`, which runs the deterministic simulator, and `highwater check`, which
// checks a recorded client history.
package simtool
