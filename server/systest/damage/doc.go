// Package damage harms the files of a broker that does not run, and asks what becomes of it. Only tests use it.
//
//	ledger --> highwater serve --X kill -9, or a clean stop
//	                                 |
//	                 data directory --copy--> Harm at a Place --> highwater serve --> what is told, what clients get
//
// Life of a row of the table: a copy of a directory that a broker left behind; one harm to one place of it; a start; a survey of every
// record that was ever acknowledged; new records; a SIGKILL, a second start and a second survey, which must not find less.
//
//	harmless   every acknowledged record is served
//	named      some are not, and whoever asks for them is told so
//	refused    the broker does not start, says what is wrong and what to do, and has changed nothing
//	WRONG      anything else: a wrong byte, a record that is missing without a word, a crash
//
// docs/operating/damage.md is the table. `make damage` makes all of it and writes the page; the ordinary test makes some rows, and fails where
// one is WRONG or worse than the page says.
//
// Draw does a drawn harm to what somebody else has left: server/systest/powercut asks for it after its cuts.
//
// A block that cannot be read is no change of a file: such a directory lies on a device that refuses it (server/systest/harness/device).
//
// What it does not do: it harms no running broker, and no two places at once. That is the simulator's (sim/disk), which knows no real
// file. It reads formats by their pages (docs/internals/formats) and shares no code with who wrote them.
//
// Start reading at place.go, then table_test.go.
package damage
