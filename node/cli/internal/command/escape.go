package command

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Escape returns text for one line of a terminal. Characters that control the terminal or the
// direction of text become \uXXXX, and bytes that are not UTF-8 become \xXX.
func Escape(text string) string { return escape(text, "") }

// escapeLines keeps line breaks and tabs. JSON stays JSON with the same value.
func escapeLines(text string) string { return escape(text, "\n\t") }

func escape(text, keep string) string {
	var b strings.Builder
	done := 0
	for i, r := range text {
		switch {
		case ' ' <= r && r <= '~':
		case r == utf8.RuneError && !strings.HasPrefix(text[i:], string(utf8.RuneError)):
			fmt.Fprintf(&b, `%s\x%02x`, text[done:i], text[i])
			done = i + 1
		case controls(r) && !strings.ContainsRune(keep, r):
			fmt.Fprintf(&b, `%s\u%04x`, text[done:i], r)
			done = i + utf8.RuneLen(r)
		}
	}
	return b.String() + text[done:]
}

func controls(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// painted matches what [Cell.Paint] returns. The colour ends within its line.
var painted = regexp.MustCompile(`\x1b\[(1|3[123])m([^\x1b\n]*)\x1b\[0m`)

// write prints text. Of all escape sequences, only the colours of cells pass.
func (a *Program) write(text string) error {
	var b strings.Builder
	done := 0
	if a.Color {
		for _, m := range painted.FindAllStringSubmatchIndex(text, -1) {
			b.WriteString(escapeLines(text[done:m[0]]))
			b.WriteString(Cell{Escape(text[m[4]:m[5]]), Color(text[m[2]:m[3]])}.Paint(true))
			done = m[1]
		}
	}
	_, err := io.WriteString(a.Out, b.String()+escapeLines(text[done:]))
	return err
}

// Escaping returns a writer that escapes like [Escape], but keeps line breaks and tabs. Each write
// must have whole characters.
func Escaping(w io.Writer) io.Writer { return escaping{w} }

// Unescaped returns the writer that was given to [Escaping], for the output of other programs.
func Unescaped(w io.Writer) io.Writer {
	if e, ok := w.(escaping); ok {
		return e.to
	}
	return w
}

type escaping struct{ to io.Writer }

func (e escaping) Write(b []byte) (int, error) {
	if _, err := io.WriteString(e.to, escapeLines(string(b))); err != nil {
		return 0, err
	}
	return len(b), nil
}

// PrintData writes stored bytes: unchanged to a pipe or a file, and escaped to a terminal.
func (a *Program) PrintData(b []byte) error {
	out := a.Out
	if IsTerminal(out) {
		out = Escaping(out)
	}
	_, err := out.Write(b)
	return err
}
