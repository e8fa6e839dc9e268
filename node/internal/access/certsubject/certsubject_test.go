package certsubject

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"strings"
	"testing"
	"unicode/utf8"
)

var (
	cn    = asn1.ObjectIdentifier{2, 5, 4, 3}
	org   = asn1.ObjectIdentifier{2, 5, 4, 10}
	unit  = asn1.ObjectIdentifier{2, 5, 4, 11}
	dc    = asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 25}
	email = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}
)

func part(oid asn1.ObjectIdentifier, value any) pkix.RelativeDistinguishedNameSET {
	return pkix.RelativeDistinguishedNameSET{{Type: oid, Value: value}}
}

// subjectOf takes the parts in the order of the certificate, which is the reverse of that in the text.
func subjectOf(t testing.TB, parts ...pkix.RelativeDistinguishedNameSET) string {
	raw, err := asn1.Marshal(pkix.RDNSequence(parts))
	if err != nil {
		t.Fatal(err)
	}
	return Of(&x509.Certificate{RawSubject: raw})
}

func TestSpellingsOfOneSubjectAreEqual(t *testing.T) {
	want := subjectOf(t, part(dc, "com"), part(org, "Müller, Inc."), part(cn, "shop"), part(email, "a@b"))
	if want != `emailAddress=a@b,CN=shop,O=Müller\, Inc.,DC=com` {
		t.Errorf("the subject is spelled %s", want)
	}
	for source, text := range map[string]string{
		"we":      want,
		"OpenSSL": `emailAddress=a@b,CN=shop,O=M\C3\BCller\, Inc.,DC=com`,
		"Kafka":   `1.2.840.113549.1.9.1=#1603614062,CN=shop,O=Müller\, Inc.,DC=com`,
		"a user":  `E = a@b, cn = shop , o=Müller\2C Inc., dc=com `,
	} {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("%s: got %s, %v", source, got, err)
		}
	}
}

func TestOnlyTheWholeSubjectIsEqual(t *testing.T) {
	line, err := Parse("CN=shop,O=Acme")
	if err != nil || line != subjectOf(t, part(org, "Acme"), part(cn, "shop")) {
		t.Fatal(line, err)
	}
	for _, other := range []string{
		subjectOf(t),
		subjectOf(t, part(cn, "shop")),
		subjectOf(t, part(cn, "shop,O=Acme")),
		subjectOf(t, part(cn, "shop"), part(org, "Acme")),
		subjectOf(t, part(org, "Acme"), part(cn, "Shop")),
		subjectOf(t, part(org, "Acme"), part(cn, "shop ")),
		subjectOf(t, part(org, "Acme"), part(cn, "shop\x00")),
		subjectOf(t, part(org, "Acme"), part(cn, []byte("shop"))),
		subjectOf(t, part(org, "Acme"), part(cn, "other"), part(cn, "shop")),
		subjectOf(t, part(org, "Acme"), part(unit, "Guests"), part(cn, "shop")),
		subjectOf(t, append(part(org, "Acme"), part(cn, "shop")...)),
	} {
		if other == line {
			t.Errorf("another subject is spelled %s too", other)
		}
	}
}

func TestFaultySubjectsAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"":                     `part 1 of the subject has no "="`,
		"shop":                 `part 1 of the subject has no "="`,
		"CN=shop,O=Acme, Inc.": `part 3 of the subject has no "="`,
		"subject=CN=shop":      "doesn't begin with a name",
		"/O=Acme/CN=shop":      "doesn't begin with a name",
		`CN=shop,O="Acme"`:     "has a quote",
		`CN=corp\shop`:         "escapes nothing",
		"CN=#one":              `begins with "#"`,
		`CN=M\FCller`:          "isn't UTF-8",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func FuzzSubjects(f *testing.F) {
	f.Add(`CN=a\ +OU=\#b,2.5.4.10=#0c0141`)
	f.Add(` "x",\ `)
	f.Fuzz(func(t *testing.T, text string) {
		spelled, err := Parse(text)
		if again, _ := Parse(spelled); err == nil && again != spelled {
			t.Errorf("%q is spelled %q, and then %q", text, spelled, again)
		}
		if !utf8.ValidString(text) {
			return
		}
		subject := subjectOf(t, part(org, "Acme"), part(cn, text))
		value, _ := unescape(strings.TrimPrefix(splitUnescaped(subject, ',')[0], "CN="))
		if parsed, err := Parse(subject); parsed != subject || value != text || strings.Contains(subject, `"`) {
			t.Errorf("the name %q is spelled %q, and read as %q: %v", text, subject, parsed, err)
		}
	})
}
