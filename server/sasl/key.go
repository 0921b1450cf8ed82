package sasl

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// coordinateBytes is the size of a point's coordinates, by curve (RFC 7518, section 6.2.1).
var coordinateBytes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}

// toURLEncoding converts base64 in either alphabet, with or without padding, to the form that RFC 7515 prescribes.
var toURLEncoding = strings.NewReplacer("+", "-", "/", "_", "=", "")

// parseKey returns the public key in the fields of a JSON Web Key. It reads only those that verify a signature, and
// accepts the encodings that Kafka's library jose4j accepts, because an operator cannot correct an identity provider.
func parseKey(fields map[string]any) (key jose.JSONWebKey, err error) {
	needed := map[string]any{"kty": fields["kty"], "kid": fields["kid"], "alg": fields["alg"], "crv": fields["crv"]}
	curve, _ := fields["crv"].(string)
	for _, name := range []string{"n", "e", "x", "y"} {
		text, found := fields[name].(string)
		if !found {
			continue
		}
		number, err := base64.RawURLEncoding.DecodeString(toURLEncoding.Replace(text))
		if err != nil {
			return key, fmt.Errorf("the field %q is not base64url: %w", name, err)
		}
		// Java's BigInteger omits leading zeros, or adds one for the sign.
		if size := coordinateBytes[curve]; size > 0 {
			number = bytes.TrimLeft(number, "\x00")
			number = append(make([]byte, max(size-len(number), 0)), number...)
		}
		needed[name] = base64.RawURLEncoding.EncodeToString(number)
	}

	text, err := json.Marshal(needed)
	if err != nil {
		return key, err
	}
	err = key.UnmarshalJSON(text)
	return key, err
}
