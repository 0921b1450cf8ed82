package node

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/metrics"
)

// authenticate establishes the identity of a connection on a client listener. It runs before the read loop, so an
// unauthenticated client reaches neither the core nor the shared buffers. All steps share one deadline.
func (c *connection) authenticate() error {
	if c.listener.tls != nil || c.listener.sasl != nil {
		if err := c.awaitFirstByte(); err != nil {
			return err
		}
	}
	principal, err := c.principal()
	switch {
	case errors.Is(err, io.EOF):
		return errClientClosed
	case errors.Is(err, os.ErrDeadlineExceeded):
		return &closeError{metrics.AuthenticationFailed, "authentication timed out (connections.first.request.ms)"}
	case err != nil:
		return &closeError{metrics.AuthenticationFailed, err.Error()}
	}
	c.firstDeadline = time.Time{} // the client may idle before its first request
	c.identity = &event.Identity{Listener: c.listener.name, Principal: principal, Host: c.host()}
	return c.socket.SetDeadline(time.Time{})
}

// host returns the canonical IP address of a connection on a client listener.
func (c *connection) host() string { return canonicalIP(c.socket.RemoteAddr()).String() }

func (c *connection) principal() (string, error) {
	if err := c.socket.SetDeadline(c.firstDeadline); err != nil {
		return "", err
	}
	secure, encrypted := c.socket.(*certs.Conn)
	if encrypted {
		if err := secure.Handshake(); err != nil {
			return "", fmt.Errorf("TLS handshake: %w", err)
		}
	}
	if c.listener.sasl != nil {
		return c.login()
	}
	if !encrypted || len(secure.ConnectionState().PeerCertificates) == 0 {
		return event.Anonymous, nil
	}
	certificate := secure.ConnectionState().PeerCertificates[0]
	c.credential = c.server.credentialOf(certificate)
	subject := certs.Subject(certificate)
	if name := c.listener.security.PrincipalRules.Apply(subject); name != "" {
		return event.UserPrefix + name, nil
	}
	return "", fmt.Errorf("ssl.principal.mapping.rules gives no name for the certificate subject %q", subject)
}

// readFrame reads exactly one frame of at most limit bytes. It allocates only as the bytes arrive.
func readFrame(r io.Reader, limit int32) ([]byte, error) {
	var size int32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size < 0 || size > limit {
		return nil, fmt.Errorf("request length %d exceeds the limit of %d bytes before authentication: check the "+
			"client's security.protocol", uint32(size), limit)
	}
	frame, err := io.ReadAll(io.LimitReader(r, int64(size)))
	if err == nil && len(frame) < int(size) {
		err = io.ErrUnexpectedEOF
	}
	return frame, err
}
