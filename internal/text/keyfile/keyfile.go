// Package keyfile reads keys and certificates in the forms in which editors and shells save them.
package keyfile

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"os"
	"strings"
	"unicode/utf16"
)

var marksAndBreaks = strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n")

// Clean returns the text of a file in UTF-8, without byte order marks and without spaces around its lines.
// Each line keeps its number and ends with a line feed.
func Clean(file []byte) []byte {
	var out []byte
	for line := range strings.Lines(marksAndBreaks.Replace(decode(file))) {
		out = append(append(out, strings.TrimSpace(line)...), '\n')
	}
	return out
}

// decode recognizes UTF-16, which Windows PowerShell writes for ">", by its byte order mark.
func decode(file []byte) string {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(file, []byte{0xff, 0xfe}):
		order = binary.LittleEndian
	case bytes.HasPrefix(file, []byte{0xfe, 0xff}):
		order = binary.BigEndian
	default:
		return string(file)
	}
	units := make([]uint16, len(file)/2)
	for i := range units {
		units[i] = order.Uint16(file[2*i:])
	}
	return string(utf16.Decode(units))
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
