package certs

import (
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"
)

// keywords are the attribute types that have a name in RFC 2253, by object identifier.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O",
	"2.5.4.11": "OU", "0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is a relative distinguished name. Package asn1 requires the suffix.
type attributeSET []attribute

// Subject returns a certificate's distinguished name as Kafka formats it (RFC 2253), so that ACLs and mapping rules
// mean the same in both, or "" if it is malformed. Package pkix differs in order, keywords, encoding and escapes.
func Subject(cert *x509.Certificate) string {
	var sequence []attributeSET
	if _, err := asn1.Unmarshal(cert.RawSubject, &sequence); err != nil {
		return ""
	}
	var names []string
	for _, set := range slices.Backward(sequence) {
		var attributes []string
		for _, a := range set {
			attributes = append(attributes, a.format())
		}
		names = append(names, strings.Join(attributes, "+"))
	}
	return strings.Join(names, ",")
}

func (a attribute) format() string {
	keyword, named := keywords[a.Type.String()]
	if !named {
		return fmt.Sprintf("%s=#%x", a.Type, a.Value.FullBytes)
	}
	var text string
	if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); err != nil {
		return fmt.Sprintf("%s=#%x", keyword, a.Value.FullBytes)
	}
	return keyword + "=" + escapeValue(text)
}

// escapeValue also escapes '='. Otherwise a mapping rule that looks for "CN=" could match inside another attribute.
func escapeValue(text string) string {
	const padding = " \r"
	start, end := len(text)-len(strings.TrimLeft(text, padding)), len(strings.TrimRight(text, padding))
	var escaped []byte
	for i, c := range []byte(text) {
		switch {
		case c == 0:
			escaped = append(escaped, `\00`...)
		case i < start || i >= end || strings.IndexByte(`,=+<>#;"\`, c) >= 0:
			escaped = append(escaped, '\\', c)
		default:
			escaped = append(escaped, c)
		}
	}
	return string(escaped)
}
