package certsubject

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// These begin an alternative name, as OpenSSL prints it. No subject begins with them.
const uriPrefix, dnsPrefix = "URI:", "DNS:"

// identifiers are the attributes that tell the holders of certificates apart. The last is x500UniqueIdentifier.
var identifiers = []string{"CN", "UID", "serialNumber", "emailAddress", "2.5.4.45"}

// Names returns the names by which a line can match a certificate, in the order in which they count: its URIs, its
// subject, and its DNS names.
//
// A certificate with a URI is a workload's, and its issuer may give all workloads one subject, as SPIRE does with
// "O=SPIRE,C=US". So its subject counts only if that contains an identifier.
func Names(certificate *x509.Certificate) []string {
	names := urisOf(certificate)
	if subject := Of(certificate); subject != "" && (len(names) == 0 || hasIdentifier(subject)) {
		names = append(names, subject)
	}
	return append(names, hostsOf(certificate)...)
}

// Holder returns the name that identifies the holder of a certificate, or an error if that is in doubt.
func Holder(certificate *x509.Certificate) (string, error) {
	uris, subject, hosts := urisOf(certificate), Of(certificate), hostsOf(certificate)
	switch {
	case len(uris) == 1:
		return uris[0], nil
	case hasIdentifier(subject):
		return subject, nil
	case len(uris) == 0 && len(hosts) == 1:
		return hosts[0], nil
	case len(Names(certificate)) == 0:
		return "", errors.New("the certificate has no subject, URI or DNS name that could identify its holder")
	}
	return "", fmt.Errorf("it isn't clear what identifies the certificate's holder: "+
		"give --subject one of %q that no other certificate has", Names(certificate))
}

func urisOf(certificate *x509.Certificate) (names []string) {
	for _, uri := range certificate.URIs {
		names = append(names, uriPrefix+uri.String())
	}
	return names
}

// hostsOf leaves out wildcards, which identify nobody.
func hostsOf(certificate *x509.Certificate) (names []string) {
	for _, host := range certificate.DNSNames {
		if !strings.Contains(host, "*") {
			names = append(names, dnsPrefix+strings.ToLower(host))
		}
	}
	return names
}

func hasIdentifier(subject string) bool {
	for _, part := range splitUnescaped(subject, ',') {
		for _, typed := range splitUnescaped(part, '+') {
			if name, value, _ := strings.Cut(typed, "="); value != "" && slices.Contains(identifiers, name) {
				return true
			}
		}
	}
	return false
}

// ParseName returns what [Names] would return for a subject, or for a text such as "URI:spiffe://acme.com/shop" or
// "DNS:shop.acme.com". Errors don't quote the text.
func ParseName(text string) (string, error) {
	prefix, rest, _ := strings.Cut(text, ":")
	prefix = strings.ToUpper(prefix) + ":"
	name := strings.TrimSpace(rest)
	switch {
	case prefix == "SPIFFE:":
		return "", fmt.Errorf("put %q before a URI", uriPrefix)
	case prefix != uriPrefix && prefix != dnsPrefix:
		return Parse(text)
	case name == "" || strings.ContainsAny(name, `*" `):
		return "", errors.New("a URI or a DNS name is matched whole: give one, without wildcards, spaces and quotes")
	case prefix == dnsPrefix:
		return dnsPrefix + strings.ToLower(name), nil
	}
	uri, err := url.Parse(name)
	if err != nil || uri.Scheme == "" {
		return "", errors.New(`want a URI such as "URI:spiffe://acme.com/shop"`)
	}
	return uriPrefix + uri.String(), nil
}
