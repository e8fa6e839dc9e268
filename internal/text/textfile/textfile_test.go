package textfile_test

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
)

func TestFilesAsPeopleSaveThem(t *testing.T) {
	for name, c := range map[string]struct{ file, text, lines string }{
		"empty":                 {"", "", ""},
		"one byte":              {"a", "a", "a"},
		"marked":                {"\ufeffé\r\nb\r", "é\r\nb\r", "é\nb\n"},
		"joined":                {"\ufeffa\n\ufeffb", "a\n\ufeffb", "a\nb"},
		"UTF-16":                {"\xff\xfe\xe9\x00\r\x00\n\x00", "é\r\n", "é\n"},
		"UTF-16, big endian":    {"\xfe\xff\x00\xe9", "é", "é"},
		"UTF-16, joined":        {"\xff\xfea\x00\n\x00\xff\xfeb\x00", "a\n\ufeffb", "a\nb"},
		"Latin-1 stays invalid": {"caf\xe9", "caf\xe9", "caf\xe9"},
		"also after a mark":     {"\ufeffcaf\xe9", "caf\xe9", "caf\xe9"},
	} {
		if got := string(textfile.Decode([]byte(c.file))); got != c.text {
			t.Errorf("%s: decoded as %q, want %q", name, got, c.text)
		}
		read, err := io.ReadAll(textfile.NewReader(iotest.OneByteReader(strings.NewReader(c.file))))
		if string(read) != c.text || err != nil {
			t.Errorf("%s: read as %q, want %q: %v", name, read, c.text, err)
		}
		if got := textfile.Lines([]byte(c.file)); got != c.lines {
			t.Errorf("%s: its lines are %q, want %q", name, got, c.lines)
		}
	}
}
