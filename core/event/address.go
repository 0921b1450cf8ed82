package event

import (
	"strconv"
	"strings"
)

// Address returns "host:port", with brackets around an IPv6 host. host may have them already.
func Address(host string, port uint16) string {
	host = strings.Trim(host, "[]")
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.Itoa(int(port))
}

// HostPort splits an address into its host, without brackets, and its port. If there is no valid port, it returns the
// whole address and 0.
func HostPort(address string) (host string, port uint16) {
	i := strings.LastIndexByte(address, ':')
	if i < 0 {
		return address, 0
	}
	n, err := strconv.ParseUint(address[i+1:], 10, 16)
	if err != nil {
		return address, 0
	}
	return strings.Trim(address[:i], "[]"), uint16(n)
}
