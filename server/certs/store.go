package certs

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/blocking"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/textfile"
)

const (
	// reloadInterval is the minimum time between two reads of the files for handshakes.
	reloadInterval = 250 * time.Millisecond
	// handshakeWait is how long handshakes wait for a read, before they use the previous contents.
	handshakeWait = 500 * time.Millisecond
	// readTimeout is how long a read may take before it counts as failed.
	readTimeout = 5 * time.Second
	// maxFileBytes limits the size of each file.
	maxFileBytes = 16 << 20
	// maxChecks limits the calls of Check whose reads have not returned.
	maxChecks = 8
)

// Store holds the certificate and the trusted authorities of one listener. A handshake first checks the files for
// changes. If they are unusable, as in the middle of a rotation, or do not respond, the previous contents stay in use.
// Established connections are never affected. A Store is safe for concurrent use.
type Store struct {
	settings     *config.Security
	node         event.NodeID
	log          *slog.Logger
	files        atomic.Pointer[Files]
	current      atomic.Pointer[tls.Config]
	certificates atomic.Pointer[certificates] // those of current

	reloads blocking.Call[error]
	loaded  [][]byte // file contents behind current; only load uses them
	checks  atomic.Int32
}

// Open loads a listener's files. Unless node is event.NoNode, the certificate must be that broker's.
func Open(settings *config.Security, node event.NodeID, log *slog.Logger) (*Store, error) {
	s := &Store{settings: settings, node: node, log: log}
	s.files.Store(new(FilesOf(settings)))
	return s, s.load()
}

// Files holds the paths of a listener's PEM files. PrivateKey and Truststore may be empty.
type Files struct{ Keystore, PrivateKey, Truststore string }

// FilesOf returns the files that settings names.
func FilesOf(settings *config.Security) Files {
	return Files{Keystore: settings.Keystore, PrivateKey: settings.PrivateKey, Truststore: settings.Truststore}
}

// SetFiles changes the paths that s reads. If the new files are unusable, the previous contents stay in use, and
// Problem says why.
func (s *Store) SetFiles(files Files) {
	if previous := s.files.Swap(&files); *previous != files {
		_ = s.Reload() // Problem reports a failure
	}
}

// ReadFile reads a PEM file.
func ReadFile(path string) ([]byte, error) {
	text, err := textfile.Read(path, maxFileBytes)
	if errors.Is(err, textfile.ErrNotText) {
		err = fmt.Errorf("%w. It must be PEM: %s", err, ConversionAdvice)
	}
	return text, err
}

// read returns the contents of the certificate's, the key's and the truststore's file.
func (c *Files) read() ([][]byte, error) {
	files := make([][]byte, 3)
	for i, path := range c.paths() {
		var err error
		files[i], err = ReadFile(path)
		if err != nil && path != "" {
			return nil, err
		}
	}
	return files, nil
}

func (c *Files) paths() []string { return []string{c.Keystore, c.keyFile(), c.Truststore} }

func (c *Files) keyFile() string { return cmp.Or(c.PrivateKey, c.Keystore) }

// parse returns the certificate and the authorities in the contents of c.
func (s *Store) parse(c *Files, files [][]byte) (pair tls.Certificate, trusted *x509.CertPool, err error) {
	pair, err = tls.X509KeyPair(files[0], files[1])
	if err != nil {
		return pair, nil, fmt.Errorf("certificate %s with key %s: %w. Both must be PEM, and the key unencrypted: %s",
			c.Keystore, c.keyFile(), err, ConversionAdvice)
	}
	trusted = x509.NewCertPool()
	if c.Truststore != "" && !trusted.AppendCertsFromPEM(files[2]) {
		return pair, nil, fmt.Errorf("%s (%s) contains no PEM certificate: %s", c.Truststore, config.Truststore,
			ConversionAdvice)
	}
	if err := s.validate(pair.Leaf); err != nil {
		return pair, nil, fmt.Errorf("%s: %w", c.Keystore, err)
	}
	return pair, trusted, nil
}

// Check returns why s could not use files, and changes nothing. It waits for the file system for a limited time.
func (s *Store) Check(files Files) error {
	if s.checks.Add(1) > maxChecks {
		s.checks.Add(-1)
		return fmt.Errorf("%d earlier checks are waiting for the file system: try again later", maxChecks)
	}
	var call blocking.Call[error] // of its own, so that a path that hangs does not prevent the check of another
	err, finished := call.Do(context.Background(), readTimeout, func() error {
		defer s.checks.Add(-1)
		return s.check(&files)
	})
	if !finished {
		return files.noResponse()
	}
	return err
}

func (s *Store) check(c *Files) error {
	for _, path := range c.paths() {
		if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // reading a pipe may never end
			return fmt.Errorf("%s is not a regular file: name a PEM file", path)
		}
	}
	files, err := c.read()
	if err == nil {
		_, _, err = s.parse(c, files)
	}
	return err
}

func (s *Store) load() error {
	c := s.files.Load()
	files, err := c.read()
	if err != nil {
		return err
	}
	if slices.EqualFunc(files, s.loaded, bytes.Equal) && s.loaded != nil {
		return nil
	}
	pair, trusted, err := s.parse(c, files)
	if err != nil {
		return err
	}
	s.loaded = files
	s.certificates.Store(&certificates{chain: ParsePEM(files[0]), trusted: ParsePEM(files[2])})
	s.current.Store(&tls.Config{
		Certificates: []tls.Certificate{pair}, RootCAs: trusted, ClientCAs: trusted, ClientAuth: s.settings.ClientAuth,
		MinVersion: s.settings.MinTLS, MaxVersion: s.settings.MaxTLS, DynamicRecordSizingDisabled: true,
		SessionTicketsDisabled: true, // every connection is verified against the current files
	})
	s.log.Info("loaded TLS files", "certificate", c.Keystore, "subject", Subject(pair.Leaf),
		"expires", pair.Leaf.NotAfter)
	return nil
}

// validate rejects an own certificate that the other side would reject.
func (s *Store) validate(leaf *x509.Certificate) error {
	if now := time.Now(); now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		return fmt.Errorf("the certificate is valid only from %s to %s: renew it, or correct the clock",
			leaf.NotBefore.Format(time.RFC3339), leaf.NotAfter.Format(time.RFC3339))
	}
	if s.node == event.NoNode {
		return nil
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if u := leaf.ExtKeyUsage; len(u) > 0 && !slices.Contains(u, usage) && !slices.Contains(u, x509.ExtKeyUsageAny) {
			return fmt.Errorf("an inter-broker certificate needs the extended key usage %s", usage)
		}
	}
	return s.requireNode(leaf, s.node)
}

// config returns the current configuration, which the caller must not modify.
func (s *Store) config() *tls.Config {
	s.Refresh()
	return s.current.Load()
}

// Refresh looks for changed files, as a handshake does. It waits for the file system for a short time.
func (s *Store) Refresh() {
	if state := s.reloads.State(); state.Running || state.Age >= reloadInterval {
		_, _ = s.reloads.Do(context.Background(), handshakeWait, s.reload) // Problem reports a failure
	}
}

// reload is load with a warning for each new error.
func (s *Store) reload() error {
	err := s.load()
	if last := s.reloads.State().Last; err != nil && (last == nil || last.Error() != err.Error()) {
		s.log.Warn("cannot reload TLS files; the previous ones stay in use", "error", err)
	}
	return err
}

// Reload reads the files now. After an error, the previous contents stay in use.
func (s *Store) Reload() error {
	err, finished := s.reloads.Do(context.Background(), readTimeout, s.reload)
	if !finished {
		return s.files.Load().noResponse()
	}
	return err
}

func (c *Files) noResponse() error {
	return fmt.Errorf("%s, its key or its truststore: no response from the file system", c.Keystore)
}

// Problem returns why the latest read of the files has failed or hangs, or "". After a failure it starts another read,
// so that a repair is noticed without a handshake. It does not wait.
func (s *Store) Problem() string {
	switch state := s.reloads.State(); {
	case state.Running && state.Age >= readTimeout:
		return s.files.Load().noResponse().Error()
	case state.Last != nil:
		_, _ = s.reloads.Do(context.Background(), 0, s.reload) // the next call sees the result
		return state.Last.Error()
	}
	return ""
}

// ServerConfig returns a server configuration that follows the files.
func (s *Store) ServerConfig() *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.config(), nil }}
}

// TrustsClient reports whether a handshake would accept a client's certificates, leaf first. The caller must know that
// the client has the leaf's private key.
func (s *Store) TrustsClient(chain []*x509.Certificate) bool {
	_, err := verifyChain(s.config().ClientCAs, chain, x509.ExtKeyUsageClientAuth)
	return err == nil
}

// VerifyOwn verifies the certificate of s against its truststore, as Client does for another broker at host. An empty
// host matches any certificate.
func (s *Store) VerifyOwn(host string) error {
	c := s.current.Load()
	chain, err := x509.ParseCertificates(slices.Concat(c.Certificates[0].Certificate...))
	if err != nil {
		return err
	}
	if _, err := verifyChain(c.RootCAs, chain); err != nil || host == "" {
		return err
	}
	return chain[0].VerifyHostname(host)
}

// Server wraps an accepted socket. It does no I/O.
func (s *Store) Server(socket net.Conn) *Conn {
	t := &transport{Conn: socket}
	return &Conn{tls.Server(t, s.ServerConfig()), t}
}

// Client performs the handshake on a socket that was dialed to a broker at address. The broker's certificate must
// match both the host and the node ID. On error, Client closes the socket.
func (s *Store) Client(ctx context.Context, socket net.Conn, node event.NodeID, address string) (net.Conn, error) {
	c := s.config().Clone()
	c.ServerName, _ = event.HostPort(address)
	c.VerifyConnection = func(state tls.ConnectionState) error { return s.requireNode(state.PeerCertificates[0], node) }
	t := &transport{Conn: socket}
	conn := &Conn{tls.Client(t, c), t}
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = socket.Close() // the handshake's error matters more
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return conn, nil
}

const nodeURI = "highwater://node/"

// NodeOf returns the node ID in a broker's certificate, or event.NoNode for a certificate that all brokers share. It
// returns an error for any other certificate.
func (s *Store) NodeOf(cert *x509.Certificate) (event.NodeID, error) {
	for _, uri := range cert.URIs {
		text, ok := strings.CutPrefix(uri.String(), nodeURI)
		if id, err := strconv.ParseUint(text, 10, 31); ok && err == nil {
			return event.NodeID(id), nil
		}
	}
	wanted := "URI:" + nodeURI + "ID"
	if shared := s.settings.BrokerName; shared != "" {
		// A wildcard does not count, because other applications in the same domain may have one.
		if slices.ContainsFunc(cert.DNSNames, func(name string) bool { return strings.EqualFold(name, shared) }) {
			return event.NoNode, nil
		}
		wanted = "DNS:" + shared + " or " + wanted
	}
	return event.NoNode, fmt.Errorf("certificate %q is not a broker's: it lacks the subject alternative name %s",
		Subject(cert), wanted)
}

func (s *Store) requireNode(cert *x509.Certificate, want event.NodeID) error {
	got, err := s.NodeOf(cert)
	if err == nil && got != want && got != event.NoNode {
		return fmt.Errorf("certificate %q belongs to broker %d, not %d", Subject(cert), got, want)
	}
	return err
}
