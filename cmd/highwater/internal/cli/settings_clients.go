package cli

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/highwater-log/highwater/server/config"
)

// This file translates settings for other clients. The settings must have passed Check.

var (
	jaasQuotes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

	errTokenFile = errors.New("only highwater reads " + keyTokenFile + ": set " + keyTokenEndpoint + " instead")
)

func (p Settings) protocol() config.Protocol {
	protocol, _ := config.ParseProtocol(p.protocolName()) // Check has parsed it.
	return protocol
}

func (p Settings) protocolName() string { return strings.ToUpper(cmp.Or(p[keyProtocol], "PLAINTEXT")) }

func (p Settings) skipsHostCheck() bool {
	check, set := p[keyHostCheck]
	return set && (check == "" || check == "none")
}

// Java returns p as the properties of Kafka's Java client, 4.1 or later for OAUTHBEARER.
func (p Settings) Java() (string, error) {
	var b strings.Builder
	add := func(key, value string) {
		if value != "" {
			b.WriteString(escapeForJava(FormatProperty(key, value)))
		}
	}
	add(KeyBootstrap, strings.Join(p.BootstrapServers(), ","))
	add(KeyRegistry, p[KeyRegistry])
	add(keyProtocol, p.protocolName())
	if p.protocol().TLS() {
		if key := p[config.PrivateKey]; key != "" && key != p[config.Keystore] {
			return "", fmt.Errorf("the Java client needs the key in the keystore: append %s to %s, and remove %s",
				key, p[config.Keystore], config.PrivateKey)
		}
		for _, key := range []string{config.Truststore, config.Keystore} {
			if p[key] != "" {
				add(strings.Replace(key, "location", "type", 1), "PEM")
				add(key, p[key])
			}
		}
		add(keyTLSProtocol, p[keyTLSProtocol])
		add(keyTLSVersions, p[keyTLSVersions])
		if p.skipsHostCheck() {
			b.WriteString(FormatProperty(keyHostCheck, ""))
		}
	}
	if !p.protocol().SASL() {
		return b.String(), nil
	}

	const modules = "org.apache.kafka.common.security."
	add(keyMechanism, p.mechanismName())
	user, password := p.login()
	login := fmt.Sprintf(` required username="%s" password="%s";`,
		jaasQuotes.Replace(user), jaasQuotes.Replace(password))
	switch p.mechanismName() {
	case config.Plain:
		add(keyJAAS, modules+"plain.PlainLoginModule"+login)
	case config.OAuthBearer:
		if p[keyTokenEndpoint] == "" {
			return "", errTokenFile
		}
		var options strings.Builder
		for item := range strings.SplitSeq(p.extensions(), ",") {
			if key, value, ok := strings.Cut(strings.TrimSpace(item), "="); ok {
				fmt.Fprintf(&options, ` %s%s="%s"`, extensionPrefix, key, jaasQuotes.Replace(value))
			}
		}
		add(keyJAAS, modules+"oauthbearer.OAuthBearerLoginModule required"+options.String()+";")
		add("sasl.login.callback.handler.class", modules+"oauthbearer.OAuthBearerLoginCallbackHandler")
		for _, key := range []string{keyTokenEndpoint, keyClientID, keyClientSecret, keyScope} {
			add(key, p.effective(key))
		}
		Linef(&b, "# Start Java with -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=%s", p[keyTokenEndpoint])
	default:
		add(keyJAAS, modules+"scram.ScramLoginModule"+login)
	}
	return b.String(), nil
}

// escapeForJava writes the characters above U+007F as escapes. Kafka's tools read a properties file as
// ISO 8859-1, and would not find a path such as /home/josé.
func escapeForJava(line string) string {
	var b strings.Builder
	for _, r := range utf16.Encode([]rune(line)) {
		if r > unicode.MaxASCII {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteByte(byte(r))
		}
	}
	return b.String()
}

// Librdkafka returns p as the properties of librdkafka, in the form that kcat reads with -F. It has no escapes.
func (p Settings) Librdkafka() (string, error) {
	var b strings.Builder
	add := func(key, value string) {
		if value != "" {
			b.WriteString(key + "=" + value + "\n")
		}
	}
	add(KeyBootstrap, strings.Join(p.BootstrapServers(), ","))
	add(keyProtocol, p.protocolName())
	if p.protocol().TLS() {
		add("ssl.ca.location", p[config.Truststore])
		add("ssl.certificate.location", p[config.Keystore])
		add("ssl.key.location", cmp.Or(p[config.PrivateKey], p[config.Keystore]))
		if p.skipsHostCheck() {
			add(keyHostCheck, "none")
		}
		if p[keyTLSProtocol] != "" || p[keyTLSVersions] != "" {
			b.WriteString("# The versions of TLS are left out, because librdkafka has no setting for them.\n")
		}
	}
	if !p.protocol().SASL() {
		return b.String(), nil
	}

	if strings.HasPrefix(p.mechanismName(), "SCRAM") {
		b.WriteString("# SCRAM needs librdkafka 2.6.1. With an older one use PLAIN, if the brokers have enabled it.\n")
	}
	add(keyMechanism, p.mechanismName())
	if p.mechanismName() != config.OAuthBearer {
		user, password := p.login()
		add(keyUser, user)
		add(keyPassword, password)
		return b.String(), nil
	}
	if p[keyTokenEndpoint] == "" {
		return "", errTokenFile
	}
	add("sasl.oauthbearer.method", "oidc")
	add(keyTokenEndpoint, p[keyTokenEndpoint])
	add("sasl.oauthbearer.client.id", p.effective(keyClientID))
	add("sasl.oauthbearer.client.secret", p.effective(keyClientSecret))
	add(keyScope, p.effective(keyScope))
	add(keyExtensions, p.extensions())
	return b.String(), nil
}

// FranzGo returns a Go source file of package main. Its function clientOptions returns p as options of franz-go.
func (p Settings) FranzGo() (string, error) {
	var body strings.Builder
	line := func(format string, args ...any) { Linef(&body, "\t"+format, args...) }
	failIf := func(condition, err string) { line("if %s {\n\t\treturn nil, %s\n\t}", condition, err) }
	var standard []string
	external := []string{"github.com/twmb/franz-go/pkg/kgo"}

	seeds := fmt.Sprintf("%q", p.BootstrapServers())
	line("opts := []kgo.Opt{kgo.SeedBrokers(%s)}", strings.ReplaceAll(seeds[1:len(seeds)-1], " ", ", "))
	if p.protocol().TLS() {
		if p.skipsHostCheck() {
			return "", fmt.Errorf("franz-go has no option to skip only the host name check: remove %s", keyHostCheck)
		}
		standard = append(standard, "crypto/tls")
		line("config := &tls.Config{}")
		switch lowest, highest, _ := p.tlsVersions(); { // Check has parsed them.
		case lowest == tls.VersionTLS13:
			line("config.MinVersion = tls.VersionTLS13")
		case highest == tls.VersionTLS12:
			line("config.MaxVersion = tls.VersionTLS12")
		}
		if path := p[config.Truststore]; path != "" {
			standard = append(standard, "crypto/x509", "os")
			line("authorities, err := os.ReadFile(%q)", path)
			failIf("err != nil", "err")
			line("config.RootCAs = x509.NewCertPool()")
			line("config.RootCAs.AppendCertsFromPEM(authorities)")
		}
		if path := p[config.Keystore]; path != "" {
			line("pair, err := tls.LoadX509KeyPair(%q, %q)", path, cmp.Or(p[config.PrivateKey], path))
			failIf("err != nil", "err")
			line("config.Certificates = []tls.Certificate{pair}")
		}
		line("opts = append(opts, kgo.DialTLSConfig(config))")
	}
	if p.protocol().SASL() {
		pkg, method := "scram", "AsSha512Mechanism"
		switch p.mechanismName() {
		case config.OAuthBearer:
			return "", errors.New("franz-go gets its tokens from the application: pass oauth.Oauth to kgo.SASL")
		case config.Plain:
			pkg, method = "plain", "AsMechanism"
		case config.ScramSHA256:
			method = "AsSha256Mechanism"
		}
		external = append(external, "github.com/twmb/franz-go/pkg/sasl/"+pkg)
		user, password := p.login()
		line("opts = append(opts, kgo.SASL(%s.Auth{User: %q, Pass: %q}.%s()))", pkg, user, password, method)
	}

	imports := ""
	for _, group := range [][]string{standard, external} {
		if imports != "" {
			imports += "\n"
		}
		for _, path := range group {
			imports += fmt.Sprintf("\t%q\n", path)
		}
	}
	return fmt.Sprintf("package main\n\nimport (\n%s)\n\n// clientOptions returns the options for kgo.NewClient.\n"+
		"func clientOptions() ([]kgo.Opt, error) {\n%s\treturn opts, nil\n}\n", imports, body.String()), nil
}
