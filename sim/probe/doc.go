// Package probe lists all coverage probes. A probe is a named rare branch in the core or a rare situation in the
// simulator:
//
//	out.Hit("store/gap")           in core
//	w.hit("world/crash-in-stop")   in sim/world
//
// A passing sweep proves nothing about a branch it never reached. Sweeps therefore report unreached ("cold") probes,
// and fail on them with sim sweep --no-cold. Exempt lists the probes that may stay cold.
//
// names.go is generated from the source by go test ./sim/probe -update.
package probe
