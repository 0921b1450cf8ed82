// Package probe lists all coverage probes. A probe is a named rare branch in the core or a rare situation in the
// simulator:
//
//	out.Hit("store/gap")           in core
//	cl.Hit("world/crash-in-stop")  in sim
//
// A passing sweep proves nothing about a branch it never reached. Sweeps therefore report unreached ("cold") probes,
// and fail on them with sim sweep --no-cold. Optional lists the probes that may stay cold.
//
// names.go is generated from the source by go test ./sim/probe -update.
package probe
