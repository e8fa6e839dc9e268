// Package certsubject spells the subjects of certificates in one way, so that they can be compared as text.
//
// That spelling follows RFC 4514, as in "CN=shop,OU=Sales,O=Acme Inc.,C=DE". Two subjects are equal only if they have
// the same attributes in the same order, with values that are equal byte for byte. crypto/x509/pkix can't do this job,
// because it parses no names, and its own text reorders the attributes and keeps only the last common name.
package certsubject

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// attributeNames has the names that Java and OpenSSL print for each type. We print the first.
var attributeNames = map[string][]string{
	"2.5.4.3":                    {"CN"},
	"2.5.4.4":                    {"SN", "surname"},
	"2.5.4.5":                    {"serialNumber"},
	"2.5.4.6":                    {"C"},
	"2.5.4.7":                    {"L"},
	"2.5.4.8":                    {"ST", "S"},
	"2.5.4.9":                    {"street"},
	"2.5.4.10":                   {"O"},
	"2.5.4.11":                   {"OU"},
	"2.5.4.12":                   {"title", "T"},
	"2.5.4.13":                   {"description"},
	"2.5.4.17":                   {"postalCode"},
	"2.5.4.42":                   {"GN", "givenName"},
	"2.5.4.97":                   {"organizationIdentifier"},
	"0.9.2342.19200300.100.1.1":  {"UID"},
	"0.9.2342.19200300.100.1.25": {"DC"},
	"1.2.840.113549.1.9.1":       {"emailAddress", "E"},
}

// These types are those of package pkix, but keep each value as it is encoded. The suffix SET is for package asn1.
type (
	attribute struct {
		Type  asn1.ObjectIdentifier
		Value asn1.RawValue
	}
	attributeSET []attribute
)

// Of returns the subject of a certificate, or "" if it has none.
func Of(certificate *x509.Certificate) string {
	var sets []attributeSET
	if _, err := asn1.Unmarshal(certificate.RawSubject, &sets); err != nil {
		return ""
	}
	var parts []string
	for _, set := range slices.Backward(sets) {
		var attributes []string
		for _, a := range set {
			attributes = append(attributes, nameOf(a.Type.String())+"="+spellEncoded(a.Value.FullBytes))
		}
		parts = append(parts, joinSet(attributes))
	}
	return strings.Join(parts, ",")
}

// Parse returns what [Of] would return for a subject as Kafka, keytool or "openssl x509 -nameopt RFC2253" prints it.
// Spaces around the separators and the case of the attributes' names make no difference. Errors don't quote the text.
func Parse(text string) (string, error) {
	var parts []string
	for i, part := range splitUnescaped(text, ',') {
		var attributes []string
		for _, typed := range splitUnescaped(part, '+') {
			a, err := parseAttribute(typed)
			if err != nil {
				return "", fmt.Errorf(`part %d of the subject %w: want one such as "CN=shop,O=Acme\, Inc."`, i+1, err)
			}
			attributes = append(attributes, a)
		}
		parts = append(parts, joinSet(attributes))
	}
	return strings.Join(parts, ","), nil
}

// joinSet joins the attributes of one part, which have no order.
func joinSet(attributes []string) string {
	slices.Sort(attributes)
	return strings.Join(attributes, "+")
}

func splitUnescaped(text string, separator byte) (pieces []string) {
	start := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case separator:
			pieces = append(pieces, text[start:i])
			start = i + 1
		}
	}
	return append(pieces, text[start:])
}

func parseAttribute(text string) (string, error) {
	name, value, hasValue := strings.Cut(text, "=")
	if !hasValue {
		return "", errors.New(`has no "="`)
	}
	oid, isKnown := oidOf(strings.TrimSpace(name))
	if !isKnown {
		return "", errors.New("doesn't begin with a name such as CN, OU, O or DC, or with the number of an attribute")
	}
	value = strings.TrimLeft(value, " ")
	if digits, isEncoded := strings.CutPrefix(value, "#"); isEncoded {
		encoded, err := hex.DecodeString(strings.TrimRight(digits, " "))
		if err != nil {
			return "", errors.New(`begins with "#", which needs a backslash unless hexadecimal digits follow`)
		}
		return nameOf(oid) + "=" + spellEncoded(encoded), nil
	}
	plain, err := unescape(value)
	return nameOf(oid) + "=" + escape(plain), err
}

func oidOf(name string) (_ string, isKnown bool) {
	for oid, names := range attributeNames {
		if slices.ContainsFunc(names, func(known string) bool { return strings.EqualFold(known, name) }) {
			return oid, true
		}
	}
	oid, err := x509.ParseOID(strings.TrimPrefix(name, "OID."))
	return oid.String(), err == nil
}

func nameOf(oid string) string {
	if names := attributeNames[oid]; names != nil {
		return names[0]
	}
	return oid
}

// spellEncoded returns a value as text if it is one of ASN.1's strings, and otherwise in hexadecimal.
func spellEncoded(encoded []byte) string {
	var text string
	if rest, err := asn1.Unmarshal(encoded, &text); err != nil || len(rest) > 0 || !utf8.ValidString(text) {
		return "#" + hex.EncodeToString(encoded)
	}
	return escape(text)
}

// unescape also removes the spaces at the end that have no backslash.
func unescape(value string) (string, error) {
	var plain []byte
	escapedLength := 0 // of plain, after the last escaped byte
	for i := 0; i < len(value); i++ {
		if value[i] == '"' {
			return "", errors.New(`has a quote without a backslash`)
		}
		if value[i] != '\\' {
			plain = append(plain, value[i])
			continue
		}
		rest := value[i+1:]
		if b, err := hex.DecodeString(rest[:min(len(rest), 2)]); err == nil && len(b) == 1 {
			plain = append(plain, b[0])
			i += 2
		} else if rest != "" && strings.Contains(` "#+,;<=>\`, rest[:1]) {
			plain = append(plain, rest[0])
			i++
		} else {
			return "", errors.New("has a backslash that escapes nothing")
		}
		escapedLength = len(plain)
	}
	if !utf8.Valid(plain) {
		return "", errors.New("isn't UTF-8")
	}
	return string(plain[:escapedLength]) + strings.TrimRight(string(plain[escapedLength:]), " "), nil
}

// escape leaves neither a quote nor an invisible character, so that a subject can stand in quotes, and in a log.
func escape(plain string) string {
	var out strings.Builder
	for i, r := range plain {
		switch {
		case r == '"' || !unicode.IsPrint(r):
			for _, b := range []byte(string(r)) {
				fmt.Fprintf(&out, `\%02X`, b)
			}
		case strings.ContainsRune(`+,;<>\`, r), r == '#' && i == 0, r == ' ' && (i == 0 || i == len(plain)-1):
			out.WriteString(`\` + string(r))
		default:
			out.WriteRune(r)
		}
	}
	return out.String()
}
