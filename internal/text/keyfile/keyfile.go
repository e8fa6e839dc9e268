// Package keyfile reads keys and certificates in the forms in which editors and shells save them.
package keyfile

import (
	"crypto/tls"
	"os"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
)

// Clean returns the text of a file in UTF-8, without byte order marks and without spaces around its lines.
// Each line keeps its number and ends with a line feed.
func Clean(file []byte) []byte {
	var out []byte
	for line := range strings.Lines(textfile.Lines(file)) {
		out = append(append(out, strings.TrimSpace(line)...), '\n')
	}
	return out
}

// Pair cleans a certificate and its key, and parses them like [tls.X509KeyPair].
func Pair(certificate, key []byte) (tls.Certificate, error) {
	return tls.X509KeyPair(Clean(certificate), Clean(key))
}

// LoadPair reads the files of a [Pair].
func LoadPair(certificateFile, keyFile string) (tls.Certificate, error) {
	certificate, err := os.ReadFile(certificateFile) //nolint:gosec // a path of the operator's own
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := os.ReadFile(keyFile) //nolint:gosec // the same
	if err != nil {
		return tls.Certificate{}, err
	}
	return Pair(certificate, key)
}
