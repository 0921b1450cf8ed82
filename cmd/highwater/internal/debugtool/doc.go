// Package debugtool implements `highwater debug` and `highwater doctor`. Their logic is in server/admin/bundle and
// server/diagnostics/doctor.
package debugtool
