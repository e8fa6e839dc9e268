package access

import (
	"errors"
	"strings"
	"unicode"

	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"
)

// tokenLine is a line of a token file that is neither blank nor a comment.
type tokenLine struct {
	number int
	text   string
	words  []string
}

// namesSubject reports whether the line has a subject instead of a secret.
func (l tokenLine) namesSubject() bool {
	return len(l.words) >= 3 && (Method(l.words[2]) == ByCertificate || Method(l.words[2]) == ByOAuth)
}

var (
	// structure matches words that structure a file in other formats. Anybody could guess them.
	structure = lazyregexp.New(`^(` + strings.Join([]string{
		`\[.*\]|<.*>|\$?\{.*\}|\$?\(.*\)|\$[A-Z_]+`,  // sections and placeholders
		`(;|//|/\*|--|==)[\pL_*/=-]{0,20}`,           // comments
		`[\pL_-]+\d*:`,                               // headings
		`[^\pL\d]+`,                                  // rules
		`(?i:"?(admin|read-only|role)"?([,;:|].*)?)`, // rows that lack their spaces or their end
		`(?i:"?(caller[:+]|read-only\+|keys:).*)`,
	}, "|") + `)$`)

	// title matches words that are more likely a heading than a token, if other lines have tokens.
	title = lazyregexp.New(`^\pL[\pL._-]{0,14}$`)
)

// splitLines returns the lines that describe issuers apart from all others.
func splitLines(text string) (lines, issuers []tokenLine) {
	for i, line := range strings.Split(text, "\n") {
		switch words := wordsOf(line); {
		case len(words) == 0:
		case strings.EqualFold(words[0], issuerWord):
			issuers = append(issuers, tokenLine{i + 1, line, words})
		default:
			lines = append(lines, tokenLine{i + 1, line, words})
		}
	}
	return lines, issuers
}

// check refuses a line that would become a token by accident. Its errors contain no token.
func (l tokenLine) check(isOnlyLine bool) error {
	token := l.words[len(l.words)-1]
	switch {
	case strings.Contains(l.text, "\x00"):
		return errors.New("it has zero bytes, so it is no text: save the file as UTF-8")
	case strings.ContainsFunc(token, func(r rune) bool { return !unicode.IsPrint(r) }):
		return errors.New("it has an invisible character: type it again")
	case len(l.words) == 1 && (structure().MatchString(token) || !isOnlyLine && title().MatchString(token)):
		return errors.New(`its only word doesn't look like a token: begin a comment with "#", or write "ROLE NAME TOKEN"`)
	}
	return nil
}

// wordsOf returns the words before a comment. Within a token in plain text, "#" starts none.
func wordsOf(line string) []string {
	words := strings.Fields(line)
	for i, word := range words {
		switch before, _, found := strings.Cut(word, "#"); {
		case before == "":
			return words[:i]
		case found && strings.HasPrefix(before, hashPrefix):
			return append(words[:i], before)
		}
	}
	return words
}
