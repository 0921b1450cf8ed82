// Package systemd tests the Debian package under a real systemd.
//
//	.goreleaser.yaml --> deb of an older broker, deb of this one --> dpkg, systemctl in a container
//
// One test follows a host from the installation to the purge, and checks what docs/operating/installing.md promises.
// It needs root.
package systemd
