package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/metadata"
)

func TestJAAS_ExtensionsReachTheBrokerAndTheMirror(t *testing.T) {
	dir := t.TempDir()
	p := Settings{
		keyProtocol: "SASL_PLAINTEXT", keyMechanism: "OAUTHBEARER", keyTokenFile: filepath.Join(dir, "token"),
		keyJAAS:       `a.Module required extension_logicalCluster='lkc-1' extension_identityPoolId="pool-2";`,
		keyExtensions: "other=3",
	}
	for name, text := range map[string]string{"token": "abc", "client": p.Properties()} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m, err := p.mechanism()
	if err != nil {
		t.Fatal(err)
	}
	const want = "\x01identityPoolId=pool-2\x01logicalCluster=lkc-1\x01other=3\x01"
	if _, first, err := m.Authenticate(t.Context(), ""); !strings.Contains(string(first), want) {
		t.Errorf("got the login %q and the error %v", first, err)
	}
	configs, err := ReadSourceConfig(filepath.Join(dir, "client"))
	if got := configs[metadata.MirrorExtensions]; got == nil ||
		*got != "logicalCluster=lkc-1,identityPoolId=pool-2,other=3" {
		t.Errorf("got the configs %v and the error %v", configs, err)
	}
}

func TestJAAS_UnknownOptionIsRefused(t *testing.T) {
	for option, isKnown := range map[string]bool{
		"serviceName": true, "tokenauth": false, "ssl.truststore.password": false,
	} {
		jaas := `a.Module required username="u" password="p" ` + option + `="hunter2";`
		p := Settings{keyProtocol: "SASL_PLAINTEXT", keyJAAS: jaas}
		err := p.Check()
		if isKnown != (err == nil) || err != nil &&
			(!strings.Contains(err.Error(), option) || strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("%s: got the error %v", option, err)
		}
	}
}
