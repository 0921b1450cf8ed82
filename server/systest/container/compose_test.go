package container

import (
	"strings"
	"testing"
)

// The compose file runs unchanged. It serves the host and other containers, and keeps its data over down and up.
func TestCompose(t *testing.T) {
	c := startWithImage(t)
	const compose = "docker compose -f /opt/deploy/compose.yaml "
	const up = compose + "up --no-build --wait --wait-timeout 600"
	c.Run(t, `docker load -i /opt/images/highwater.tar
		for i in 1 2 3; do docker tag localhost/highwater:test highwater-broker-$i; done`)

	c.Run(t, compose+"up --no-build --detach broker-1")
	healthcheck := c.Run(t, `docker inspect -f '{{join (slice .Config.Healthcheck.Test 1) " "}}' highwater-broker-1-1`)
	if _, err := c.Try(t.Context(), compose+"exec -T broker-1 "+healthcheck); err == nil {
		t.Error("a broker without a quorum is healthy")
	}
	c.Run(t, up)
	if user := c.Run(t, "docker inspect -f '{{.Config.User}}' highwater-broker-1-1"); user != "65532:65532" {
		t.Errorf("the broker runs as %q", user)
	}
	c.Run(t, "highwater topic create t -p 3 -b localhost:19092")
	c.Run(t, "echo hello | "+compose+"exec -T broker-1 highwater produce t -b broker-2:9092")
	c.Run(t, "busybox wget -q -O /dev/null http://localhost:19644/console/")
	c.Run(t, "highwater verify -b localhost:39092 --duration 10s --timeout 5m --dir /tmp")
	if log := c.Run(t, compose+"logs"); strings.Contains(log, "correct advertised.listeners") ||
		strings.Contains(log, "configuration: ") {
		t.Errorf("a broker warns about its configuration:\n%s", log)
	}

	c.Run(t, compose+"down")
	c.Run(t, up)
	c.Run(t, "highwater cluster status --wait 5m -b localhost:39092")
	if got := c.Run(t, "highwater consume t -b localhost:29092"); got != "hello" {
		t.Errorf("after down and up, the host consumed %q", got)
	}
}
