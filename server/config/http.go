package config

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// HTTPAPIEnable is the key that exposes data on the HTTP listener.
const HTTPAPIEnable = "http.api.enable"

func httpKeys() []Key {
	return []Key{
		{Name: HTTPAPIEnable, Type: "auto, true or false", Default: "auto",
			Doc: "Whether " + HTTPListener + " also serves the HTTP API and the console, which read and change " +
				"data. With auto, it does so only on a loopback address. A dedicated controller never does.",
			set: func(c *Config, v string) error { return parseEnum(&c.httpAPI, v, "auto", "true", "false") }},
		{Name: "http.allowed.hosts", Type: "list",
			Doc: "Names by which clients may reach the HTTP API and the console, besides IP addresses, localhost, " +
				"the machine's name and the listeners' hosts. * allows every name, and so DNS rebinding.",
			set: func(c *Config, v string) error {
				c.httpHosts = splitList(v)
				if strings.ContainsAny(v, ":/") {
					return fmt.Errorf("%q must list host names, without a scheme or a port", v)
				}
				return nil
			}},
	}
}

// ServesHTTPAPI reports whether the HTTP listener serves more than metrics and health checks. A dedicated
// controller has no client listener, so it cannot tell which credentials the cluster requires.
func (c *Config) ServesHTTPAPI() bool {
	return c.HTTP != nil && len(c.Listen) > 0 && (c.httpAPI == "true" || c.httpAPI == "auto" && c.HTTP.isLoopback())
}

// HTTPHosts returns the names of the HTTP listener, which must be enabled.
func (c *Config) HTTPHosts() []string {
	machine, _ := os.Hostname() // empty if unknown
	hosts := append([]string{machine, c.HTTP.Host}, c.httpHosts...)
	for _, l := range slices.Concat(c.Listen, c.Advertised) {
		hosts = append(hosts, l.Host)
	}
	return hosts
}

// AuthenticatesClients reports whether any client listener requires credentials.
func (c *Config) AuthenticatesClients() bool {
	return slices.ContainsFunc(c.Listen, func(l Listener) bool { return c.SecurityOf(l.Name).Authenticates() })
}
