package mirror

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	kgosasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/sasl"
)

// SourceOptions returns the client options for a source. Its errors quote no secret.
func SourceOptions(s *event.MirrorSource) ([]kgo.Opt, error) {
	opts := []kgo.Opt{kgo.SeedBrokers(strings.Split(s.Servers, ",")...), kgo.DialTimeout(dialTimeout)}
	if strings.HasSuffix(s.Protocol, "SSL") {
		c, err := tlsConfig(s)
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			return certs.Dial(ctx, &net.Dialer{Timeout: dialTimeout}, c, network, address)
		}))
	}
	if strings.HasPrefix(s.Protocol, "SASL_") {
		m, err := mechanism(s)
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.SASL(m))
	}
	return opts, nil
}

func tlsConfig(s *event.MirrorSource) (*tls.Config, error) {
	c := &tls.Config{}
	if s.Roots != "" {
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM([]byte(s.Roots)) {
			return nil, errors.New(metadata.MirrorRoots + " contains no PEM certificate")
		}
	}
	if s.Chain != "" || s.Key != "" {
		pair, err := tls.X509KeyPair([]byte(s.Chain), []byte(s.Key))
		if err != nil {
			return nil, fmt.Errorf("%s and %s: %w", metadata.MirrorChain, metadata.MirrorKey, err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	if s.SkipHostnameValidation {
		certs.SkipHostname(c)
	}
	return c, nil
}

// registryTLS is tlsConfig for the source's schema registry, whose certificate may also have a public authority.
func registryTLS(s *event.MirrorSource) (*tls.Config, error) {
	c, err := tlsConfig(s)
	if err != nil || s.Roots == "" {
		return c, err
	}
	if public, err := x509.SystemCertPool(); err == nil { // Otherwise only the given authorities are trusted.
		public.AppendCertsFromPEM([]byte(s.Roots))
		*c.RootCAs = *public
	}
	return c, nil
}

func mechanism(s *event.MirrorSource) (kgosasl.Mechanism, error) {
	switch {
	case s.Mechanism == "PLAIN":
		return plain.Auth{User: s.User, Pass: s.Password}.AsMechanism(), nil
	case s.Mechanism == "SCRAM-SHA-256":
		return scram.Auth{User: s.User, Pass: s.Password}.AsSha256Mechanism(), nil
	case s.Mechanism == "SCRAM-SHA-512":
		return scram.Auth{User: s.User, Pass: s.Password}.AsSha512Mechanism(), nil
	case s.TokenEndpoint == "":
		return sasl.ReadTokens(func() (string, error) { return s.Token, nil }).Mechanism(s.Extensions)
	}
	tokens, err := sasl.GrantedTokens(s.TokenEndpoint, s.User, s.Password, s.Scope)
	if err != nil {
		return nil, err
	}
	return tokens.Mechanism(s.Extensions)
}
