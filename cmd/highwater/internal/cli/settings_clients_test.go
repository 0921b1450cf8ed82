package cli

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/config"
)

func TestSettings_JavaEscapesPathsBeyondASCII(t *testing.T) {
	const path = "/home/josé/ca.pem"
	text, err := Settings{keyProtocol: "SSL", config.Truststore: path}.Java()
	if want := `=/home/jos\u00e9/ca.pem`; err != nil || !strings.Contains(text, want) {
		t.Fatalf("got %v and\n%s\nwant %s in it", err, text, want)
	}
	settings, err := config.ParseProperties("client.properties", text)
	if err != nil || settings[len(settings)-1].Value != path {
		t.Errorf("read back %v and %v, want the path %s last", settings, err, path)
	}
}
