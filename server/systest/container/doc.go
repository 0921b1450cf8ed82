// Package container runs Debian 13 with a real systemd, Docker, Compose and containerd in Linux namespaces.
//
//	mmdebstrap --> template in the test cache --copy--> temporary directory --> systemd in new namespaces
//
// [Start] builds the template once, boots a fresh copy for the test, and removes it when the test ends. It needs root
// and a cgroup2 mount, but neither a virtual machine nor an image registry. The container's root user is unprivileged
// on the host, so it cannot change the host's cgroups, sysctls or firewall.
//
// The container has no network to the outside, and enforces no CPU or memory limits. Start reading at container.sh.
package container
