// Package platform wraps the system calls that only Linux has, so that the binary also compiles for macOS.
//
//	Linux   broker, clients, simulator    calls_linux.go
//	macOS   clients, simulator            calls_darwin.go
//
// A broker's durability rests on syncfs(2) and direct I/O, and is tested only on Linux. CheckBroker therefore refuses
// to start one elsewhere. On macOS, a call without an equivalent fails, and a hint does nothing.
//
// Functions return the system's error numbers unwrapped, and do not retry. calls_linux.go documents them.
package platform
