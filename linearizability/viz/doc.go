// Package viz renders the searched windows of a history as a self-contained HTML page.
//
//	model.Window --> porcupine: full or partial linearizations --> one section per window, illegal ones first
//
// Each window has its own diagram and time axis, because the windows of a run are far apart. Operations that do not
// overlap share a row. In an illegal window, the operations that cannot be linearized are marked.
//
// Verdicts come from package model. The search is repeated only for the diagram, which shows partial results if it
// times out.
package viz
