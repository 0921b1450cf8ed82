package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// jaasConfig holds one JAAS login module with its options. The value can hold secrets, so Config does not keep it.
const jaasConfig = "sasl.jaas.config"

// The login modules that keep no users of their own.
const (
	scramModule = kafkaSecurity + "scram.ScramLoginModule"
	oauthModule = kafkaSecurity + "oauthbearer.OAuthBearerLoginModule"
)

var (
	jaasOption = regexp.MustCompile(`([\w.$-]+)\s*=\s*("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[^\s;"']+)`)
	jaasEntry  = regexp.MustCompile(`^[\w.]+\s+\w+((?:\s*` + jaasOption.String() + `)*)\s*;?$`)
	jaasEscape = regexp.MustCompile(`\\(.)`)
)

// ignoredOAuthOptions configure only the login of a broker at other brokers, or have no meaning with a PEM file.
var ignoredOAuthOptions = strings.Fields(`unsecuredLogin* clientId clientSecret scope extension_* ssl.protocol
	ssl.truststore.password`)

// parseOAuthOptions returns the PEM file with the authorities of the key server, or "", from an entry of oauthModule
// (KIP-768). Any other option that affects a client's login is an error, which quotes no value.
func parseOAuthOptions(entry string) (truststore string, err error) {
	match := jaasEntry.FindStringSubmatch(entry)
	if match == nil {
		return "", errors.New(`the value is not of the form MODULE required NAME="VALUE" ...;`)
	}
	format := "JKS"
	for _, option := range jaasOption.FindAllStringSubmatch(match[1], -1) {
		name, value := option[1], option[2]
		if value[0] == '"' || value[0] == '\'' {
			value = jaasEscape.ReplaceAllString(value[1:len(value)-1], "$1")
		}
		switch {
		case name == Truststore:
			truststore = value
		case name == "ssl.truststore.type":
			format = value
		case !matchesAny(ignoredOAuthOptions, name):
			return "", fmt.Errorf("the option %s is not supported, so remove it: the sasl.oauthbearer keys decide "+
				"which tokens are valid, and the option %s names the authorities of the key server", name, Truststore)
		}
	}
	if truststore != "" && !strings.EqualFold(format, "PEM") {
		return "", fmt.Errorf(`the option %s must name a PEM file: convert it, and add ssl.truststore.type="PEM"`,
			Truststore)
	}
	return truststore, nil
}
