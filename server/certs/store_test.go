package certs

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestStore_KeepsItsCertificateWhileTheFilesAreUnusable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, later := t.TempDir(), time.Now().Add(time.Hour)
		settings := &config.Security{Keystore: filepath.Join(dir, "cert"), PrivateKey: filepath.Join(dir, "key")}
		install := func(cert, key []byte) {
			os.WriteFile(settings.Keystore, cert, 0o600)
			os.WriteFile(settings.PrivateKey, key, 0o600)
			time.Sleep(reloadInterval)
		}
		ca := must(NewAuthority(later))
		first, second := must(ca.Issue("first", 1, later)), must(ca.Issue("second", 1, later))
		expired, other := must(ca.Issue("x", 1, time.Now())), must(ca.Issue("x", 2, later))
		client := must(ca.Issue("x", event.NoNode, later))
		var log bytes.Buffer
		install(first, first)
		s := must(Open(settings, 1, slog.New(slog.NewTextHandler(&log, nil))))
		serves := func() string { return s.config().Certificates[0].Leaf.Subject.CommonName }
		for problem, files := range map[string][2][]byte{
			"does not match": {second, first}, "any PEM data": {}, "valid only": {expired, expired},
			"broker 2, not 1": {other, other}, "usage serverAuth": {client, client},
		} {
			for range 2 {
				install(files[0], files[1])
				if serves() != "first" || strings.Count(log.String(), problem) != 1 {
					t.Errorf("%s: serves %s, and logged:\n%s", problem, serves(), &log)
				}
			}
			if _, err := Open(settings, 1, s.log); err == nil {
				t.Errorf("%s: Open succeeded", problem)
			}
		}
		install(second, second)
		if serves() != "second" {
			t.Error("the new certificate was not loaded")
		}
	})
}

func TestSubject_KeepsEveryAttributeInOrder(t *testing.T) {
	cn, dc := asn1.ObjectIdentifier{2, 5, 4, 3}, asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 25}
	raw := must(asn1.Marshal(pkix.RDNSequence{
		{{Type: dc, Value: "com"}}, {{Type: cn, Value: "Users"}}, {{Type: cn, Value: "Doe, Jane"}},
	}))
	if got, want := Subject(&x509.Certificate{RawSubject: raw}), `CN=Doe\, Jane,CN=Users,DC=com`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// The expected names are from Java's X500Principal, which Kafka uses.
func TestSubject_FormatsValuesLikeKafka(t *testing.T) {
	email := asn1.RawValue{Tag: asn1.TagIA5String, Bytes: []byte("a@b")}
	for want, a := range map[string]pkix.AttributeTypeAndValue{
		`OU=CN\=admin`:                     {Type: []int{2, 5, 4, 11}, Value: "CN=admin"},
		`STREET=a\#b`:                      {Type: []int{2, 5, 4, 9}, Value: "a#b"},
		`O=\ \ ü\;\"\<\>\+\\ x\ \ `:        {Type: []int{2, 5, 4, 10}, Value: `  ü;"<>+\ x  `},
		`2.5.4.5=#130131`:                  {Type: []int{2, 5, 4, 5}, Value: "1"},
		`1.2.840.113549.1.9.1=#1603614062`: {Type: []int{1, 2, 840, 113549, 1, 9, 1}, Value: email},
	} {
		if got := Subject(&x509.Certificate{RawSubject: must(asn1.Marshal(pkix.RDNSequence{{a}}))}); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestNodeOf_SharedCertificate(t *testing.T) {
	two := []*url.URL{must(url.Parse("highwater://node/2"))}
	for _, c := range []struct {
		configured string
		cert       x509.Certificate
		want       event.NodeID
		refused    bool
	}{
		{"a.b.svc", x509.Certificate{DNSNames: []string{"*.b.svc", "a.b.svc"}}, event.NoNode, false},
		{"a.b.svc", x509.Certificate{DNSNames: []string{"a.b.svc"}, URIs: two}, 2, false},
		{"a.b.svc", x509.Certificate{DNSNames: []string{"*.b.svc", "c.b.svc"}}, event.NoNode, true},
		{"a.b.svc", x509.Certificate{Subject: pkix.Name{CommonName: "a.b.svc"}}, event.NoNode, true},
		{"", x509.Certificate{DNSNames: []string{"a.b.svc", ""}}, event.NoNode, true},
	} {
		s := &Store{settings: &config.Security{BrokerName: c.configured}}
		if got, err := s.NodeOf(&c.cert); got != c.want || (err != nil) != c.refused {
			t.Errorf("name %q, certificate for %q: got %d, %v", c.configured, c.cert.DNSNames, got, err)
		}
		isThree := !c.refused && c.want == event.NoNode
		if err := s.requireNode(&c.cert, 3); (err == nil) != isThree {
			t.Errorf("name %q, certificate for %q, as broker 3: got %v", c.configured, c.cert.DNSNames, err)
		}
	}
}
