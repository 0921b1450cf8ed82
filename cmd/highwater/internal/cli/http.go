package cli

import (
	"net"
	"net/http"
	"time"

	"github.com/highwater-log/highwater/server/config"
)

// HTTPClient returns a client for a broker's HTTP listener, with the TLS settings of t. authorize adds the
// credentials of t to a request.
func HTTPClient(t Target, timeout time.Duration) (c *http.Client, authorize func(*http.Request) error, err error) {
	if timeout <= 0 {
		return nil, nil, Usagef("--timeout must be positive, not %s", timeout)
	}
	s, err := loadSecurity(t)
	if err != nil {
		return nil, nil, err
	}
	return &http.Client{Timeout: timeout, Transport: &http.Transport{TLSClientConfig: s.tls}}, s.authorize, nil
}

func (s security) authorize(r *http.Request) error {
	switch host := r.URL.Hostname(); {
	case len(s.sasl) == 0:
	case s.tls != nil && r.URL.Scheme != "https" && host != "localhost" && !net.ParseIP(host).IsLoopback():
		return Usagef("%s is SASL_SSL, so credentials are not sent to %s without TLS: use https://", keyProtocol, host)
	case s.sasl[0].Name() == config.OAuthBearer:
		tokens, err := s.properties.tokens()
		if err != nil {
			return err
		}
		token, err := tokens.Next()
		r.Header.Set("Authorization", "Bearer "+token)
		return err
	default:
		r.SetBasicAuth(s.properties.login())
	}
	return nil
}
