package event

import "testing"

func TestAddress(t *testing.T) {
	for _, c := range []struct {
		address, host string
		port          uint16
	}{{"broker-1:9192", "broker-1", 9192}, {"[::1]:9192", "::1", 9192}} {
		if host, port := HostPort(c.address); host != c.host || port != c.port {
			t.Errorf("HostPort(%q) = %q, %d", c.address, host, port)
		}
		if got := Address(c.host, c.port); got != c.address {
			t.Errorf("Address(%q, %d) = %s", c.host, c.port, got)
		}
	}
	if host, port := HostPort("broker-1"); host != "broker-1" || port != 0 {
		t.Errorf("address without a port: got %q, %d; want broker-1, 0", host, port)
	}
	if got := Address("[::1]", 9192); got != "[::1]:9192" { // the form stored in older metadata logs
		t.Errorf("bracketed host: got %s, want [::1]:9192", got)
	}
}
