package config

import "testing"

func TestLoad_IgnoresForeignVariables(t *testing.T) {
	foreign := []string{
		"HIGHWATER_PORT=tcp://10.0.0.1:9092", "HIGHWATER_SERVICE_HOST=10.0.0.1", "HIGHWATER_PORT_9092_TCP_PROTO=tcp",
		"HIGHWATER_HTTP_PORT=9644", "HIGHWATER_NODE_IP=10.0.0.2",
	}
	c, err := Load("", append(foreign, "HIGHWATER_MAX_CONNECTIONS_PER_IP=3"), nil)
	if err != nil || c.MaxConnectionsPerIP != 3 || len(c.IgnoredEnv) != len(foreign) {
		t.Errorf("got %+v, %v; want only the foreign variables ignored", c, err)
	}
}

func TestLoad_AcceptsKafkaSyntax(t *testing.T) {
	c, err := Load("", []string{
		"HIGHWATER_NODE_ID= 3 ", "HIGHWATER_LOG_RETENTION_BYTES=-2", "HIGHWATER_LOG_RETENTION_HOURS=-2",
		"HIGHWATER_MESSAGE_MAX_BYTES=+2000",
	}, nil)
	if err != nil || c.NodeID != 3 || c.RetentionBytes != -1 || c.RetentionHours != -1 || c.MaxMessageBytes != 2000 {
		t.Errorf("got %+v, %v", c, err)
	}
}
