package sasl

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/config"
)

// Authenticator creates the sessions of one listener. It is safe for concurrent use.
type Authenticator struct {
	settings *config.Security
	keys     *keyCache // nil without OAUTHBEARER
	hashing  *hashQueue
	verified verifiedPasswords
}

// New returns an Authenticator. It fails if the signing keys are in a file that cannot be loaded; a remote key set is
// fetched by FetchKeys or on first use, so that a broker starts during an outage of the identity provider.
func New(settings *config.Security, log *slog.Logger) (*Authenticator, error) {
	a := &Authenticator{settings: settings, hashing: newHashQueue(max(1, runtime.GOMAXPROCS(0)/4))}
	if slices.Contains(settings.Mechanisms, config.OAuthBearer) {
		a.keys = (&keyCache{settings: settings, log: log})
		if settings.Issuer == "" {
			log.Warn("tokens of any issuer with the same keys are accepted: set " + config.Issuer)
		}
		if len(settings.Audiences) == 0 {
			log.Warn("tokens for any other service are accepted: set " + config.Audience)
		}
		if settings.JWKS.Scheme == "file" {
			return a, a.keys.load(context.Background())
		}
		if _, err := keyServerTransport(settings.JWKSTruststore); err != nil {
			return nil, err
		}
		host := settings.JWKS.Hostname()
		if settings.JWKS.Scheme == "http" && host != "localhost" && !net.ParseIP(host).IsLoopback() {
			log.Warn("an attacker on the network can replace the keys that sign tokens: use https in "+config.JWKSURL,
				"host", host)
		}
	}
	return a, nil
}

// outcome is the result of one client message.
type outcome struct {
	challenge string
	user      string           // set once the client has proved its identity
	expires   time.Time        // of the proof; zero if it does not expire
	account   metadata.Account // of a password; zero for a token
}

// exchange is the server side of one run of a mechanism.
type exchange func(ctx context.Context, image *metadata.Image, message string) (outcome, error)

func (a *Authenticator) newExchange(mechanism string, source netip.Addr) exchange {
	switch mechanism {
	case config.ScramSHA256:
		return newScram(event.ScramSHA256)
	case config.ScramSHA512:
		return newScram(event.ScramSHA512)
	case config.Plain:
		return func(ctx context.Context, image *metadata.Image, message string) (outcome, error) {
			return a.plain(ctx, source, image, message)
		}
	}
	return a.oauthBearer
}

var (
	// errUnavailable closes the connection without a response, because clients do not retry after a rejection.
	errUnavailable = errors.New("cannot verify credentials now")
	errMalformed   = errors.New("malformed message")
	errAuthzID     = errors.New("the authorization identity differs from the user name")
)

// Session is the SASL state of one connection. It is not safe for concurrent use.
type Session struct {
	listener  *Authenticator
	source    netip.Addr
	mechanism string
	exchange  exchange // nil unless one is in progress
	raw       bool     // after SaslHandshake version 0, messages have no request header
	user      string
	account   metadata.Account
	expires   time.Time // zero for never
	refused   bool      // a handshake named a mechanism that is not enabled
	err       error
}

// NewSession returns the session of a new connection. source stands for the client's host: hosts take turns to have
// their passwords hashed.
func (a *Authenticator) NewSession(source netip.Addr) *Session {
	return &Session{listener: a, source: source}
}

// User returns the authenticated user's name, or "" before the first exchange succeeds. It never changes after that.
func (s *Session) User() string { return s.user }

// Account returns the account whose password the client has proved, or the zero value for a token.
func (s *Session) Account() metadata.Account { return s.account }

// InProgress returns the mechanism of the exchange that is in progress, or "" if there is none.
func (s *Session) InProgress() string {
	if s.exchange == nil {
		return ""
	}
	return s.mechanism
}

// Refusal returns the failure to report if the client disconnects before it has authenticated. It is nil unless the
// client has asked for a mechanism that is not enabled, and for no other since.
func (s *Session) Refusal() error {
	if !s.refused || s.exchange != nil {
		return nil
	}
	return fmt.Errorf("the client's SASL mechanism is not in %s", config.Mechanisms)
}

// Admits reports whether the caller may serve a request frame. If not, it must pass the frame to Step. Before
// authentication, only ApiVersions is admitted.
func (s *Session) Admits(frame []byte) bool {
	switch {
	case s.err != nil || s.exchange != nil || len(frame) < 2:
		return false
	case s.user == "":
		return kafka.KeyOf(frame) == kafka.KeyAPIVersions
	}
	return kafka.KeyOf(frame) != kafka.KeySASLHandshake && (s.expires.IsZero() || time.Now().Before(s.expires))
}

// Step consumes a frame without its length prefix, and may block until ctx is done. The caller sends the response,
// unless it is nil, and then closes the connection if there is an error.
func (s *Session) Step(ctx context.Context, image *metadata.Image, frame []byte) (response []byte, err error) {
	if s.err != nil {
		return nil, s.err
	}
	begun := time.Now()
	response, s.err = s.step(ctx, image, frame)
	if s.err != nil && s.exchange != nil {
		select {
		case <-time.After(s.listener.settings.FailureDelay - time.Since(begun)):
		case <-ctx.Done():
		}
	}
	return response, s.err
}

func (s *Session) step(ctx context.Context, image *metadata.Image, frame []byte) ([]byte, error) {
	if s.raw && s.exchange != nil {
		challenge, err := s.advance(ctx, image, frame)
		if err != nil {
			return nil, err
		}
		return append(binary.BigEndian.AppendUint32(nil, uint32(len(challenge))), challenge...), nil
	}
	want := kmsg.Request(kmsg.NewPtrSASLHandshakeRequest())
	if s.exchange != nil {
		want = kmsg.NewPtrSASLAuthenticateRequest()
	}
	h, err := s.decode(frame, want)
	if err != nil {
		return nil, err
	}
	var resp kmsg.Response
	switch req := want.(type) {
	case *kmsg.SASLHandshakeRequest:
		resp, err = s.handshake(req)
	case *kmsg.SASLAuthenticateRequest:
		resp, err = s.authenticate(ctx, image, req)
	}
	if errors.Is(err, errUnavailable) {
		return nil, err
	}
	resp.SetVersion(h.Version)
	return kafka.Encode(h, resp, 0), err
}

// decode decodes frame into want, which has the only type that the session accepts now.
func (s *Session) decode(frame []byte, want kmsg.Request) (kafka.Header, error) {
	h, body, err := kafka.ReadHeader(frame)
	switch unexpected := int16(h.Key) != want.Key(); {
	case err != nil:
		return h, errors.New("invalid request header before authentication") // the bytes may be part of a password
	case unexpected && s.user != "" && s.exchange == nil:
		return h, fmt.Errorf("the session of user %.100q expired without reauthentication", s.user)
	case unexpected:
		return h, fmt.Errorf("%s request before authentication: check the client's security.protocol",
			kmsg.NameForKey(int16(h.Key)))
	case len(frame) > int(s.listener.settings.MaxReceive):
		return h, fmt.Errorf("request of %d bytes exceeds %s", len(frame), config.MaxSASLReceive)
	}
	want.SetVersion(h.Version)
	if kafka.Check(h, body) != nil || want.ReadFrom(body) != nil {
		return h, fmt.Errorf("%s: %w", kmsg.NameForKey(want.Key()), errMalformed)
	}
	return h, nil
}

func (s *Session) handshake(req *kmsg.SASLHandshakeRequest) (kmsg.Response, error) {
	resp := &kmsg.SASLHandshakeResponse{SupportedMechanisms: s.listener.settings.Mechanisms}
	switch {
	case s.user != "" && (req.Version == 0 || req.Mechanism != s.mechanism):
		resp.ErrorCode = int16(event.CodeIllegalSASLState)
		return resp, fmt.Errorf("user %.100q must reauthenticate with %s and SaslHandshake version 1",
			s.user, s.mechanism)
	case !slices.Contains(resp.SupportedMechanisms, req.Mechanism):
		resp.ErrorCode, s.refused = int16(event.CodeUnsupportedSASLMechanism), true // the client may try another
	default:
		s.mechanism, s.raw = req.Mechanism, req.Version == 0
		s.exchange = s.listener.newExchange(req.Mechanism, s.source)
	}
	return resp, nil
}

func (s *Session) authenticate(
	ctx context.Context, image *metadata.Image, req *kmsg.SASLAuthenticateRequest,
) (kmsg.Response, error) {
	challenge, err := s.advance(ctx, image, req.SASLAuthBytes)
	resp := &kmsg.SASLAuthenticateResponse{SASLAuthBytes: []byte(challenge)}
	if err != nil {
		resp.ErrorCode = int16(event.CodeSASLAuthenticationFailed)
		resp.ErrorMessage = new("Authentication failed: invalid credentials for " + s.mechanism + ".")
	} else if s.exchange == nil && !s.expires.IsZero() {
		resp.SessionLifetimeMillis = max(1, time.Until(s.expires).Milliseconds())
	}
	return resp, err
}

// advance passes a message to the exchange, and starts the session once that completes.
func (s *Session) advance(ctx context.Context, image *metadata.Image, message []byte) (challenge string, err error) {
	o, err := s.exchange(ctx, image, string(message))
	switch {
	case err != nil:
		return "", fmt.Errorf("%s authentication failed: %w", s.mechanism, err)
	case o.user == "":
		return o.challenge, nil
	case s.user != "" && o.user != s.user:
		return "", fmt.Errorf("user %.100q tried to reauthenticate as %.100q", s.user, o.user)
	}
	s.user, s.account, s.expires, s.exchange = o.user, o.account, o.expires, nil
	limit := s.listener.settings.MaxSessionOf(s.mechanism)
	if limit > 0 && (o.expires.IsZero() || time.Until(o.expires) > limit) {
		s.expires = time.Now().Add(limit)
	}
	return o.challenge, nil
}
