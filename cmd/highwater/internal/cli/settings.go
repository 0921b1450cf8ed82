package cli

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/server/config"
)

// Settings holds the settings of a client by Kafka's names.
type Settings map[string]string

// settingsError returns a usage error for the settings from file, which may be "", and the environment.
func settingsError(file string, err error) error {
	if file == "" {
		return Usagef("client configuration: %w", err)
	}
	return Usagef("client configuration: %w\nCorrect %s, or choose another file or profile", err, file)
}

// BootstrapServers returns the addresses in bootstrap.servers, as NormalizeAddresses does.
func (p Settings) BootstrapServers() []string {
	return NormalizeAddresses(strings.Fields(strings.ReplaceAll(p[KeyBootstrap], ",", " ")))
}

// NormalizeAddresses rewrites the bootstrap addresses that Kafka's Java client accepts as HOST:PORT. Like that client,
// it ignores a prefix such as SASL_SSL://, which does not select the protocol. It leaves validation to the caller.
func NormalizeAddresses(addresses []string) []string {
	addresses = slices.Clone(addresses)
	for i, address := range addresses {
		address = strings.TrimSpace(address)
		if _, rest, named := strings.Cut(address, "://"); named {
			address = rest
		}
		if colon := strings.LastIndexByte(address, ':'); colon == 0 {
			address = "localhost" + address
		} else if colon > 0 && net.ParseIP(address[:colon]) != nil { // An IPv6 address may lack its brackets.
			address = net.JoinHostPort(address[:colon], address[colon+1:])
		}
		addresses[i] = address
	}
	return addresses
}

func (p Settings) checkAddresses() error {
	for _, address := range p.BootstrapServers() {
		if _, err := config.ParseAddress(address); err != nil {
			return fmt.Errorf("%s: %w", KeyBootstrap, err)
		}
	}
	return nil
}

// Check returns why a client could not use p, or nil. It contacts nothing.
func (p Settings) Check() error {
	if err := p.checkAddresses(); err != nil {
		return err
	}
	_, err := maps.Clone(p).security()
	return err
}

// Set sets a key, by Kafka's or librdkafka's name. An empty value is a value too.
func (p Settings) Set(key, value string) error {
	key = cmp.Or(librdkafkaKeys[key], key)
	if !slices.Contains(clientKeys, key) {
		return fmt.Errorf("unsupported key %q%s", key, config.DidYouMean(key, clientKeys))
	}
	p[key] = value
	return nil
}

// SetLogin replaces the user and the password, in whichever form p has them.
func (p Settings) SetLogin(user, password string) {
	delete(p, keyJAAS)
	p[keyUser], p[keyPassword] = user, password
}

// User returns the SASL user, or "".
func (p Settings) User() string {
	user, _ := p.login()
	return user
}

// login returns the user and the password for SCRAM and PLAIN.
func (p Settings) login() (user, password string) {
	return p.effective(keyUser), p.effective(keyPassword)
}

// jaasNames maps a key to the option of sasl.jaas.config that stands in for it.
var jaasNames = map[string]string{
	keyUser: "username", keyPassword: "password", keyClientID: "clientId", keyClientSecret: "clientSecret",
	keyScope: "scope",
}

// effective returns the value of a key. A login counts in either of its forms.
func (p Settings) effective(key string) string {
	value := p[key]
	for _, m := range jaasOption.FindAllStringSubmatch(p[keyJAAS], -1) {
		if m[1] == jaasNames[key] {
			value = cmp.Or(value, jaasEscapes.Replace(m[2]), m[3], m[4])
		}
	}
	return value
}

// extensionPrefix marks an option of sasl.jaas.config as a SASL extension (KIP-342).
const extensionPrefix = "extension_"

// extensions returns the SASL extensions in both of their forms, as KEY=VALUE,...
func (p Settings) extensions() string {
	var list []string
	for _, m := range jaasOption.FindAllStringSubmatch(p[keyJAAS], -1) {
		if key, ok := strings.CutPrefix(m[1], extensionPrefix); ok {
			list = append(list, key+"="+cmp.Or(jaasEscapes.Replace(m[2]), m[3], m[4]))
		}
	}
	return strings.Trim(strings.Join(append(list, p[keyExtensions]), ","), ",")
}

// checkJAAS refuses an option that would be ignored, unless it cannot matter to a client's login.
func (p Settings) checkJAAS() error {
	known := append(slices.Sorted(maps.Values(jaasNames)), "serviceName", "debug")
	for _, m := range jaasOption.FindAllStringSubmatch(p[keyJAAS], -1) {
		if name := m[1]; !slices.Contains(known, name) && !strings.HasPrefix(name, extensionPrefix) &&
			!strings.HasPrefix(name, "user_") {
			return fmt.Errorf("%s: unsupported option %.60q (remove it if the cluster does not need it)%s", keyJAAS,
				name, config.DidYouMean(name, known))
		}
	}
	return nil
}

func (p Settings) mechanismName() string {
	return strings.ToUpper(cmp.Or(p[keyMechanism], config.ScramSHA512))
}

// MakePathsAbsolute lets p work from any directory. A relative path that leads nowhere from the working directory is
// taken as relative to dir.
func (p Settings) MakePathsAbsolute(dir string) (err error) {
	for _, key := range []string{config.Truststore, config.Keystore, config.PrivateKey, keyTokenFile} {
		path := p[key]
		if path == "" || filepath.IsAbs(path) {
			continue
		}
		if _, err := os.Stat(path); err != nil {
			path = filepath.Join(dir, path)
		}
		p[key], err = filepath.Abs(path)
		if err != nil {
			return err
		}
	}
	return nil
}

// propertyEscapes are those of java.util.Properties that a value needs.
var propertyEscapes = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`, "\t", `\t`, "\f", `\f`)

// FormatProperty returns one line of a properties file.
func FormatProperty(key, value string) string {
	value = propertyEscapes.Replace(value)
	if strings.HasPrefix(value, " ") {
		value = `\u0020` + value[1:]
	}
	if strings.HasSuffix(value, " ") {
		value = value[:len(value)-1] + `\u0020`
	}
	return key + "=" + value + "\n"
}

// Properties returns p as a client file.
func (p Settings) Properties() string {
	var b strings.Builder
	for _, key := range clientKeys {
		if value, set := p[key]; set {
			b.WriteString(FormatProperty(key, value))
		}
	}
	return b.String()
}
