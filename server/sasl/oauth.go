package sasl

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/config"
)

// algorithms excludes "none" and HMAC, whose key would be public.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512,
	jose.EdDSA,
}

var (
	// bearerMessage captures the authorization identity and the token (RFC 7628, section 3.1). Extensions are ignored.
	bearerMessage = regexp.MustCompile(
		`^[ny],(?:a=([^,]*))?,\x01(?:[^\x01]+\x01)*auth=(?i:bearer) +([^\x01]+)\x01(?:[^\x01]+\x01)*\x01$`)
	unescapeName = strings.NewReplacer("=2C", ",", "=3D", "=")
)

func (a *Authenticator) oauthBearer(ctx context.Context, _ *metadata.Image, message string) (outcome, error) {
	fields := bearerMessage.FindStringSubmatch(message)
	if fields == nil {
		return outcome{}, errMalformed
	}
	o, err := a.verifyToken(ctx, fields[2])
	if err == nil && fields[1] != "" && unescapeName.Replace(fields[1]) != o.user {
		err = errAuthzID
	}
	return o, err
}

func (a *Authenticator) verifyToken(ctx context.Context, text string) (outcome, error) {
	token, err := jwt.ParseSigned(text, algorithms)
	if err != nil {
		return outcome{}, errors.New("the token is not a JWT with an RSA, ECDSA or EdDSA signature")
	}
	header := &token.Headers[0]
	keys, err := a.keys.find(ctx, header.KeyID)
	if err != nil {
		return outcome{}, err
	}
	var claims jwt.Claims
	var all map[string]any
	if !slices.ContainsFunc(keys, func(k jose.JSONWebKey) bool {
		return (k.Algorithm == "" || k.Algorithm == header.Algorithm) && token.Claims(k, &claims, &all) == nil
	}) {
		return outcome{}, fmt.Errorf("no key from %s verifies the token", config.JWKSURL)
	}
	c := a.settings
	user, _ := all[c.SubjectClaim].(string)
	expected := jwt.Expected{Issuer: c.Issuer, AnyAudience: c.Audiences, Time: time.Now()}
	switch err := claims.ValidateWithLeeway(expected, c.ClockSkew); {
	case err != nil:
		return outcome{}, fmt.Errorf("token of user %.100q: %w", user, err)
	case user == "" || claims.Expiry == nil:
		return outcome{}, fmt.Errorf("the token lacks the claim %q or \"exp\"", c.SubjectClaim)
	case c.Issuer == "" && !c.AllowUnverifiedIssuer, len(c.Audiences) == 0 && !c.AllowUnverifiedAudience:
		return outcome{}, fmt.Errorf("cannot verify the token without %s and %s", config.Issuer, config.Audience)
	}
	return outcome{user: user, expires: claims.Expiry.Time().Add(c.ClockSkew)}, nil
}
