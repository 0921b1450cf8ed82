package cli

import (
	"io"
	"net"
)

// PrintQuickStart prints example commands for the broker at address.
func PrintQuickStart(w io.Writer, address string) {
	Linef(w, `Try:
  highwater topic create greetings%[1]s
  echo hello | highwater produce greetings%[1]s
  highwater consume greetings%[1]s`, bootstrapFlag(address))
}

// bootstrapFlag returns the -b flag that a local client needs to reach address, or "" for the default address
// while no profile would replace it.
func bootstrapFlag(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return " -b " + address
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	address = net.JoinHostPort(host, port)
	if t, err := ChooseTarget("", io.Discard); address == "127.0.0.1:9092" && err == nil && t.Profile == "" {
		return ""
	}
	return " -b " + address
}
