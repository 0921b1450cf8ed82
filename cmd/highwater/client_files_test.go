package main

import (
	"crypto/tls"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
)

func writeClientFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "client.properties")
	writeOrFail(t, file, []byte(text))
	return file
}

// The Java client of Kafka 4.4.0 accepts each of these forms (ClientUtils.parseAndValidateAddresses).
func TestAddresses_AcceptKafkasForms(t *testing.T) {
	enterHome(t)
	address := startServer(t).Address
	_, port, _ := net.SplitHostPort(address)
	for _, form := range []string{
		"PLAINTEXT://" + address, "SASL_SSL://" + address, "my-listener.1://" + address, ":" + port,
		"::ffff:127.0.0.1:" + port, "SSL://" + address + " , SSL://" + address,
	} {
		for _, args := range [][]string{
			{"topic", "list", "-b", form},
			{"topic", "list", "--command-config", writeClientFile(t, "bootstrap.servers="+form)},
		} {
			if code, _, stderr := runCommand(args...); code != cli.ExitOK {
				t.Errorf("%q with %q: exit %d, %q; want exit 0", args, form, code, stderr)
			}
		}
	}
	expectCommand(t, cli.ExitOK, "", "mirror create m --topics none --source SASL_SSL://"+sharedServer(t).Address+
		" -b "+address)

	// A profile's address is the same with another prefix. librdkafka refuses one that differs from its protocol.
	expectCommand(t, cli.ExitOK, "("+address+")", "profile create p --bootstrap SSL://"+address)
	expectCommand(t, cli.ExitOK, "bootstrap.servers="+address, "profile print librdkafka")
	t.Setenv(cli.ProfileEnv, "p")
	if code, _, stderr := runCommand("topic", "list", "-b", "OTHER://"+address); code != cli.ExitOK || stderr != "" {
		t.Errorf("the profile's address with a prefix: exit %d, %q; want exit 0 and no warning", code, stderr)
	}
}

// The versions are those in the ClientHello of Kafka 4.4.0's client on OpenJDK 17.0.15. nil stands for its refusal.
func TestClientFiles_OfferTheVersionsOfTLSThatJavaDoes(t *testing.T) {
	const v12, v13 = tls.VersionTLS12, tls.VersionTLS13
	for settings, want := range map[string][]uint16{
		"ssl.protocol=TLSv1.2":                                {v12},
		"ssl.protocol=TLS":                                    {v13, v12},
		"ssl.protocol=TLSv1.3\nssl.enabled.protocols=":        {v13, v12},
		"ssl.enabled.protocols=TLSv1.2":                       {v12},
		"ssl.enabled.protocols=TLSv1.3":                       {v13},
		"ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1":         {v12},
		"ssl.protocol=TLSv1.2\nssl.enabled.protocols=TLSv1.3": nil,
		"ssl.protocol=TLSv1.1":                                nil,
		"ssl.enabled.protocols=TLSv1.1":                       nil,
		"ssl.enabled.protocols=TLSv1.2,nope":                  nil,
	} {
		offered := make(chan []uint16, 16)
		l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
			GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
				offered <- hello.SupportedVersions
				return nil, net.ErrClosed
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				_ = c.(*tls.Conn).Handshake() // It always fails.
				_ = c.Close()
			}
		}()
		code, _, stderr := runCommand("topic", "list", "-b", l.Addr().String(), "--command-config",
			writeClientFile(t, "security.protocol=SSL\n"+settings))
		_ = l.Close()
		var got []uint16
		if len(offered) > 0 {
			got = <-offered
		}
		if !slices.Equal(got, want) || want == nil && (code != cli.ExitUsage || !strings.Contains(stderr, "TLSv1.2")) {
			t.Errorf("%q: offered %x, exit %d, %q; want %x, or else a remedy", settings, got, code, stderr, want)
		}
	}
}

// The keys are from AdminClientConfig of Kafka 4.4.0, and from librdkafka 2.0.2.
func TestClientFiles_IgnoreHarmlessKeysAndExplainTheOthers(t *testing.T) {
	const oauth = "org.apache.kafka.common.security.oauthbearer."
	for setting, remedy := range map[string]string{
		"ssl.keymanager.algorithm=SunX509":          "",
		"ssl.trustmanager.algorithm=PKIX":           "",
		"ssl.truststore.password=hunter2":           "",
		"ssl.cipher.suites=":                        "",
		"sasl.kerberos.service.name=kafka":          "",
		"sasl.login.refresh.window.factor=0.8":      "",
		"sasl.login.connect.timeout.ms=15000":       "",
		"sasl.oauthbearer.method=oidc":              "",
		"sasl.oauthbearer.scope.claim.name=scope":   "",
		"ssl.cipher.suites=TLS_AES_128_GCM_SHA256":  "ssl.enabled.protocols=TLSv1.3",
		"ssl.keystore.key=hunter2":                  "ssl.key.location",
		"ssl.crl.location=revoked.pem":              "remove it",
		"ssl.truststore.locaton=ca.pem":             "did you mean",
		"sasl.client.callback.handler.class=my.IAM": "plug-in",

		"sasl.login.callback.handler.class=" + oauth + "OAuthBearerLoginCallbackHandler": "",
	} {
		code, _, stderr := runCommand("topic", "list", "-b", sharedServer(t).Address, "--command-config",
			writeClientFile(t, setting))
		if (code == cli.ExitOK) != (remedy == "") || !strings.Contains(stderr, remedy) ||
			strings.Contains(stderr, "hunter2") {
			t.Errorf("%s: exit %d, %q; want the remedy %q, or success without one", setting, code, stderr, remedy)
		}
	}
}

// KIP-768 puts the client's credentials in sasl.jaas.config.
func TestClientFiles_TakeOAuthCredentialsFromJAAS(t *testing.T) {
	enterHome(t)
	expectCommand(t, cli.ExitOK, "", "profile create p --from "+writeClientFile(t, `bootstrap.servers=b1:9092
security.protocol=SASL_SSL
sasl.mechanism=OAUTHBEARER
sasl.oauthbearer.token.endpoint.url=https://login.example/token
sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \
  clientId="shop" clientSecret='scope=none' scope="orders";`))
	for _, want := range []string{"client.id=shop\n", "client.secret=scope=none\n", "oauthbearer.scope=orders\n"} {
		expectCommand(t, cli.ExitOK, want, "profile print librdkafka")
	}
}

func TestMirrorSource_RefusesAVersionOfTLSThatItCannotRequire(t *testing.T) {
	expectCommand(t, cli.ExitUsage, "on the source's listener", "mirror create m --topics t --source b1:9092 "+
		"--source-config "+writeClientFile(t, "security.protocol=SSL\nssl.enabled.protocols=TLSv1.3"))
}

func TestClientFile_NamesMissingProtocol(t *testing.T) {
	enterHome(t)
	file := writeClientFile(t, "bootstrap.servers=SASL_SSL://127.0.0.1:1\nssl.protocol=TLSv1.2\n")
	expectCommand(t, cli.ExitUsage, "security.protocol is not set", "topic list --command-config "+file)
}
