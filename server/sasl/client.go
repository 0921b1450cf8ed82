package sasl

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// tokenTimeout limits a request to a token endpoint.
const tokenTimeout = 10 * time.Second

// TokenSource returns a function that gets an OAUTHBEARER token with the client credentials grant (RFC 6749, section
// 4.4; KIP-768). scope may be empty. The function reuses a token until it is about to expire, and is safe for
// concurrent use. No error quotes the credentials, the URL or the body of a response.
func TokenSource(endpoint, id, secret, scope string) (func() (string, error), error) {
	if u, err := url.Parse(endpoint); err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
		return nil, errors.New("the token endpoint must be an https or http URL")
	}
	grant := clientcredentials.Config{
		ClientID: id, ClientSecret: secret, TokenURL: endpoint, Scopes: strings.Fields(scope),
	}
	tokens := grant.TokenSource(
		context.WithValue(context.Background(), oauth2.HTTPClient, &http.Client{Timeout: tokenTimeout}))
	return func() (string, error) {
		token, err := tokens.Token()
		if err == nil {
			return token.AccessToken, nil
		}
		if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
			return "", fmt.Errorf("the token endpoint responded with status %d and error %.40q: check the client's "+
				"ID, secret and scope", refusal.Response.StatusCode, refusal.ErrorCode)
		}
		if failure, ok := errors.AsType[*url.Error](err); ok {
			err = failure.Err
		}
		return "", errors.New("cannot get a token from the token endpoint: " + err.Error()) // not a broker's error
	}, nil
}
