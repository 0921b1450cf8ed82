package metadata

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Names of the configs of a listener's TLS files. The server defines their static values.
const (
	Keystore   = "ssl.keystore.location"
	PrivateKey = "ssl.key.location"
	Truststore = "ssl.truststore.location"
)

// ListenerPrefix starts a broker config that applies to one listener: listener.name.NAME.KEY.
const ListenerPrefix = "listener.name."

// tlsFileConfigs returns the configs that can change at run time for one listener of one broker (KIP-226).
func tlsFileConfigs() []ConfigDef {
	path := func(name, doc string) ConfigDef { return ConfigDef{Name: name, Type: event.ConfigTypeString, Doc: doc} }
	format := func(name, of string) ConfigDef {
		return ConfigDef{Name: name, Type: event.ConfigTypeString, Rule: oneOf("PEM"), Doc: "Format of " + of + "."}
	}
	return []ConfigDef{
		path(PrivateKey, "PEM file with the listener's private key, if that is not in "+Keystore+"."),
		path(Keystore, "PEM file with the listener's certificate chain and unencrypted private key."),
		format("ssl.keystore.type", Keystore),
		path(Truststore, "PEM file with the authorities that sign the certificates of the listener's clients."),
		format("ssl.truststore.type", Truststore),
	}
}

// findTLSFileConfig returns the definition of key and the name of its listener, if key is one of tlsFileConfigs with a
// listener's prefix. Otherwise it returns nil.
func findTLSFileConfig(key string) (d *ConfigDef, listener string) {
	rest, prefixed := strings.CutPrefix(key, ListenerPrefix)
	listener, name, _ := strings.Cut(rest, ".")
	if !prefixed {
		return nil, ""
	}
	return findConfig(tlsFileConfigs(), name), listener
}

// IsTLSFileConfig reports whether key names a TLS file or its format, with or without a listener's prefix.
func IsTLSFileConfig(key string) bool {
	d, _ := findTLSFileConfig(key)
	return d != nil || findConfig(tlsFileConfigs(), key) != nil
}

// checkTLSFileConfig returns why b cannot have the config key, if that names a TLS file, or "". b is nil for the
// cluster's defaults. The inter-broker listener is excluded, because a broker with a wrong file there could not receive
// the correction.
func checkTLSFileConfig(b *Broker, key string) string {
	d, listener := findTLSFileConfig(key)
	if d == nil {
		return ""
	}
	if b == nil {
		return fmt.Sprintf("%s cannot be a cluster default: name a broker.", key)
	}
	const ssl, saslSSL = 1, 3 // Kafka's SecurityProtocol
	matches := func(e event.Endpoint) bool {
		return strings.ToLower(e.Name) == listener && e.Name != event.PeerListener &&
			(e.Security == ssl || e.Security == saslSSL)
	}
	if slices.ContainsFunc(b.Endpoints, matches) {
		return ""
	}
	return fmt.Sprintf("Broker %d has no client listener with TLS whose name in lower case is %.100q. For any other "+
		"listener, replace the contents of its files, which are reloaded.", b.Node, listener)
}

// TLSFile returns the dynamic value of Keystore, PrivateKey or Truststore for a listener, or "" if it has none.
func (s *Settings) TLSFile(listener, name string) string {
	value, _ := valueOf(s.broker, ListenerPrefix+strings.ToLower(listener)+"."+name)
	return value
}

// serverConfigs describes the configs that the server defines, with the dynamic values of TLS files.
func (s *Settings) serverConfigs() []event.Config {
	configs := slices.Clone(s.server)
	for i := range configs {
		configs[i].ReadOnly = !IsTLSFileConfig(configs[i].Key)
	}
	for _, entry := range s.broker {
		d, _ := findTLSFileConfig(entry.Key)
		if d == nil {
			continue
		}
		c := event.Config{
			Key: entry.Key, Value: entry.Value, Source: event.SourceBroker, Type: d.Type, Doc: d.Doc,
			Synonyms: []event.ConfigSynonym{{Key: entry.Key, Value: entry.Value, Source: event.SourceBroker}},
		}
		if i := slices.IndexFunc(configs, func(static event.Config) bool { return static.Key == c.Key }); i >= 0 {
			c.Synonyms = append(c.Synonyms, configs[i].Synonyms...)
			configs = slices.Delete(configs, i, i+1)
		}
		configs = append(configs, c)
	}
	return configs
}
