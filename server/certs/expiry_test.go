package certs

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"
	"time"
)

func TestCheckValidity(t *testing.T) {
	now, keys := time.Now().Truncate(time.Second), map[string]ed25519.PrivateKey{}
	day := func(n int) time.Time { return now.Add(time.Duration(n) * 24 * time.Hour) }
	template := func(name string) *x509.Certificate {
		if keys[name] == nil {
			_, keys[name], _ = ed25519.GenerateKey(nil)
		}
		return &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, IsCA: name != "leaf", BasicConstraintsValid: true,
		}
	}
	issue := func(name, issuer string, from, to int) *x509.Certificate {
		c, parent := template(name), template(issuer)
		c.NotBefore, c.NotAfter = day(from), day(to)
		der := must(x509.CreateCertificate(rand.Reader, c, parent, keys[name].Public(), keys[issuer]))
		return must(x509.ParseCertificate(der))
	}
	type list = []*x509.Certificate
	leaf, middle := issue("leaf", "middle", -1, 300), issue("middle", "root", -1, 400)
	root := issue("root", "root", -1, 500)
	oldRoot, oldOther := issue("root", "root", -999, -1), issue("other", "other", -999, -1)
	for _, tc := range []struct {
		name              string
		chain, trusted    list
		verifiesPeers     bool
		until             int
		invalid, expiring string
	}{
		{"valid", list{leaf, middle}, list{root}, true, 300, "", ""},
		{"four weeks left", list{issue("leaf", "root", -337, 28)}, list{root}, true, 28, "", `"CN=leaf" expires`},
		{"a third of 90 days left", list{issue("leaf", "root", -61, 29)}, list{root}, true, 29, "", ""},
		{"three weeks of 90 days left", list{issue("leaf", "root", -69, 21)}, nil, false, 21, "", "CN=leaf"},
		{"expired intermediate", list{leaf, issue("middle", "root", -99, -1)}, nil, false,
			-1, "CN=middle", "CN=middle"},
		{"future intermediate", list{leaf, issue("middle", "root", 1, 999)}, nil, false, 300, "valid only from", ""},
		{"expired root", list{leaf, middle}, list{oldRoot}, false, -1, `authority "CN=root" expired`, "CN=root"},
		{"renewed root", list{leaf, middle}, list{oldRoot, root}, true, 300, "", ""},
		{"expired cross-signature", list{leaf, middle, issue("root", "other", -999, -1)}, list{root}, true,
			300, "", ""},
		{"expired authority of some peers", list{leaf, middle}, list{root, oldOther}, true, 300, "", "CN=other"},
		{"expired authority of no peer", list{leaf, middle}, list{root, oldOther}, false, 300, "", ""},
		{"expired authority of all peers", nil, list{oldOther}, true, -1, "CN=other", "CN=other"},
		{"past and coming expiry", list{issue("leaf", "root", -337, 9)}, list{oldOther, root}, true, 9, "", "CN=leaf"},
	} {
		got := CheckValidity(tc.chain, tc.trusted, tc.verifiesPeers, now)
		matches := func(text, want string) bool { return strings.Contains(text, want) && (want == "") == (text == "") }
		if !got.Until.Equal(day(tc.until)) || !matches(got.Invalid, tc.invalid) || !matches(got.Expiring, tc.expiring) {
			t.Errorf("%s: got %+v, want day %d, invalid %q and expiring %q", tc.name, got, tc.until, tc.invalid,
				tc.expiring)
		}
	}
}
