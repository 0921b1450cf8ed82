package sasl

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"

	"github.com/highwater-log/highwater/server/textfile"
)

// keyServerTransport returns the transport for one fetch of a key set. It trusts only the authorities in the PEM file
// truststore, or those of the system if that is "". The file is read each time, so that it can be replaced.
func keyServerTransport(truststore string) (http.RoundTripper, error) {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	if truststore == "" {
		return transport, nil
	}
	const option = "the option ssl.truststore.location in sasl.jaas.config"
	text, err := textfile.Read(truststore, 16<<20)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", option, err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s: %s has no certificate in PEM format", option, truststore)
	}
	transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	return transport, nil
}
