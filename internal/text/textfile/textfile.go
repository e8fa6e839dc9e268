// Package textfile decodes the files that people save, such as settings, keys and tokens.
//
// Notepad may begin a file with a byte order mark, and Windows PowerShell writes UTF-16 with such a mark for ">".
// A file without a mark is left as it is, so its parser still sees any bytes that aren't UTF-8.
package textfile

import (
	"bytes"
	"io"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const mark = "\ufeff"

func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// Decode returns the text of a file in UTF-8, without the mark at its beginning.
func Decode(file []byte) []byte {
	text, _, _ := transform.Bytes(decoder(), file) // it replaces what it can't decode, and never fails
	return text
}

// NewReader is Decode for a file that may be too large for memory.
func NewReader(file io.Reader) io.Reader { return transform.NewReader(file, decoder()) }

var marksAndBreaks = strings.NewReplacer(mark, "", "\r\n", "\n", "\r", "\n")

// Lines is Decode for a list, which people also make by joining files with cat. So it removes the marks everywhere,
// and turns each sort of line break into a line feed.
func Lines(file []byte) string { return marksAndBreaks.Replace(string(Decode(file))) }

// TrimMark removes the mark before a text that has to be UTF-8, such as the body of a request or a line of an import.
func TrimMark(text []byte) []byte { return bytes.TrimPrefix(text, []byte(mark)) }
