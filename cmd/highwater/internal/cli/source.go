package cli

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/sasl"
)

// ReadSourceConfig converts a file in the format of --command-config to the connection configs of a mirror, with the
// contents of the files that it names. Configs that the file does not need are nil. It ignores the environment, which
// describes the target.
func ReadSourceConfig(file string) (map[string]*string, error) {
	p := Settings{}
	if err := p.Read(file); err != nil {
		return nil, err
	}
	protocol, err := config.ParseProtocol(p[keyProtocol])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", keyProtocol, err)
	}
	configs := map[string]*string{
		metadata.MirrorProtocol: new(strings.ToUpper(p[keyProtocol])), metadata.MirrorMechanism: nil,
		metadata.MirrorUser: nil, metadata.MirrorPassword: nil, metadata.MirrorToken: nil, metadata.MirrorRoots: nil,
		metadata.MirrorChain: nil, metadata.MirrorKey: nil, metadata.MirrorHostnameCheck: nil,
		metadata.MirrorTokenEndpoint: nil, metadata.MirrorScope: nil, metadata.MirrorRegistryUser: nil,
		metadata.MirrorExtensions: nil,
	}
	if p[keyRegistryUser] != "" {
		configs[metadata.MirrorRegistryUser] = new(p[keyRegistryUser])
	}
	if protocol.TLS() {
		err = p.addSourceTLS(configs)
	}
	if protocol.SASL() && err == nil {
		err = p.addSourceSASL(configs)
	}
	return configs, err
}

func (p Settings) addSourceTLS(configs map[string]*string) error {
	c, err := p.tlsConfig()
	if err != nil {
		return err
	}
	if c.MinVersion > tls.VersionTLS12 {
		return fmt.Errorf("%s: a mirror uses the newest version that the source offers, and cannot refuse TLSv1.2: "+
			"remove the key, and require TLSv1.3 on the source's listener", keyTLSVersions)
	}
	if c.InsecureSkipVerify {
		configs[metadata.MirrorHostnameCheck] = new("none")
	}
	for key, path := range map[string]string{
		metadata.MirrorRoots: p[config.Truststore], metadata.MirrorChain: p[config.Keystore],
		metadata.MirrorKey: cmp.Or(p[config.PrivateKey], p[config.Keystore]),
	} {
		if path == "" {
			continue
		}
		text, err := certs.ReadFile(path)
		if err != nil {
			return err
		}
		if len(text) > metadata.MaxMirrorValue {
			return fmt.Errorf("%s has more than %d bytes: keep only the certificates that the source needs",
				path, metadata.MaxMirrorValue)
		}
		configs[key] = new(string(text))
	}
	return nil
}

func (p Settings) addSourceSASL(configs map[string]*string) error {
	m, err := p.mechanism()
	if err != nil {
		return err
	}
	configs[metadata.MirrorMechanism] = new(m.Name())
	if m.Name() != config.OAuthBearer {
		user, password := p.login()
		configs[metadata.MirrorUser], configs[metadata.MirrorPassword] = &user, &password
		return nil
	}
	if extensions := p.extensions(); extensions != "" {
		configs[metadata.MirrorExtensions] = &extensions
	}
	if p[keyTokenEndpoint] != "" {
		configs[metadata.MirrorUser] = new(p.effective(keyClientID))
		configs[metadata.MirrorPassword] = new(p.effective(keyClientSecret))
		configs[metadata.MirrorTokenEndpoint] = new(p[keyTokenEndpoint])
		configs[metadata.MirrorScope] = new(p.effective(keyScope))
		return nil
	}
	token, err := sasl.ReadSecretFile(p[keyTokenFile])
	configs[metadata.MirrorToken] = &token
	return err
}
