// Package sasl authenticates clients. An Authenticator holds the state of one listener, and a Session consumes the
// request frames of one connection and returns the responses:
//
//	new --SaslHandshake--> exchanging --SaslAuthenticate...--> authenticated
//	                           ^                                    |
//	                           +------------SaslHandshake-----------+   same user and mechanism (KIP-368)
//
// Any other request before or during an exchange ends the session. SCRAM (RFC 5802) and PLAIN (RFC 4616) use the
// credentials in the metadata image, and OAUTHBEARER (RFC 7628) takes a JSON Web Token. Every rejected client gets the
// same message after the same delay. Errors name the cause for the broker's log, and never quote a password or token.
package sasl
