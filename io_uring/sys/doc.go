// Package sys defines the kernel's io_uring ABI: constants, struct layouts and three system calls.
//
//	io_uring_setup(entries, *Params)  -> descriptor, with the ring offsets in Params
//	io_uring_enter(fd, submit, wait)  -> number of submissions consumed
//	io_uring_register(fd, opcode)     -> eventfd, probe, fixed files and buffers
//
//	SQE, 64 bytes: one submission     CQE, 16 bytes: one completion     Probe: supported opcodes
//
// The definitions follow include/uapi/linux/io_uring.h, and struct sizes and offsets are checked at compile time.
// They are the same on every architecture and use native byte order.
//
// The package is stateless and defines only what io_uring/ring and io_uring/loop need.
//
// Start reading at layout.go.
package sys
