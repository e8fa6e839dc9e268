package access

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"
	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
)

// The words of a line such as "issuer https://login.example.com claim=client_id". They are part of the format of token
// files.
//
// Only a node's own file can have these options, and no request can set them. They make the node read a file and send
// its content to a URL, so an admin could otherwise fetch the node's private key.
const (
	issuerWord       = "issuer"
	keysOption       = "keys"
	tokenFileOption  = "token-file"
	claimOption      = "claim"
	noAudienceOption = "insecure-no-audience"
	httpOption       = "insecure-http"
)

var (
	// optionWord matches a word or a comment. Quotes may enclose spaces.
	optionWord = lazyregexp.New(`#.*|(?:"[^"]*"|[^\s\pZ])+`)

	errWrongIssuer = errors.New("the line of its issuer is wrong")
)

// parseIssuer takes a whole line, and the folder in which relative paths begin. It returns the URL even with an error.
func parseIssuer(line, dir string) (issuer oauth.Issuer, _ error) {
	words := optionWord().FindAllString(line, -1)
	if strings.HasPrefix(words[len(words)-1], "#") {
		words = words[:len(words)-1]
	}
	if len(words) < 2 {
		return issuer, errors.New(`want "issuer URL OPTION..."`)
	}
	issuer.URL = strings.Trim(words[1], `"`)
	values := map[string]*string{keysOption: &issuer.Keys, tokenFileOption: &issuer.TokenFile, claimOption: &issuer.Claim}
	for i, word := range words[2:] {
		name, value, _ := strings.Cut(word, "=")
		if len(value) >= 2 && strings.HasPrefix(value, `"`) && strings.HasSuffix(value, `"`) {
			value = unquote(value)
		}
		switch field := values[name]; {
		case word == noAudienceOption:
			issuer.AllowsNoAudience = true
		case word == httpOption:
			issuer.AllowsHTTP = true
		case field == nil:
			return issuer, fmt.Errorf("option %d is none of %s=URL or FILE, %s=FILE, %s=NAME, %s and %s",
				i+1, keysOption, tokenFileOption, claimOption, noAudienceOption, httpOption)
		case *field != "" || value == "" || hasStrayQuote(value):
			return issuer, fmt.Errorf("the option %s is empty, is repeated or has a stray quote", name)
		default:
			*field = value
		}
	}
	if issuer.Claim == oauth.SubjectClaim {
		issuer.Claim = ""
	}
	if issuer.HasKeysInFile() {
		issuer.Keys = pathIn(dir, issuer.Keys)
	}
	if issuer.TokenFile != "" {
		issuer.TokenFile = pathIn(dir, issuer.TokenFile)
	}
	return issuer, issuer.Check()
}

func pathIn(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// issuerLines has what a file says about issuers, by their URLs. An issuer whose line is wrong has the zero value.
type issuerLines map[string]oauth.Issuer

func readIssuers(lines []tokenLine, dir string, wrong WrongLines) issuerLines {
	issuers, numbers := issuerLines{}, map[string]int{}
	for _, line := range lines {
		issuer, err := parseIssuer(line.text, dir)
		url := issuer.URL
		if other := numbers[url]; other != 0 && err == nil {
			err = fmt.Errorf("line %d describes the same issuer: keep one", other)
		}
		if err != nil {
			wrong.note(line.number, err)
			issuer = oauth.Issuer{}
		}
		issuers[url] = issuer
		numbers[url] = line.number
	}
	return issuers
}

// find returns the defaults for an issuer without a line. It never does for one with a wrong line, because they would
// look for the subject in another claim.
func (l issuerLines) find(url string) (oauth.Issuer, error) {
	issuer, hasLine := l[url]
	switch {
	case !hasLine:
		issuer.URL = url
		return issuer, issuer.Check()
	case issuer.URL == "":
		return issuer, errWrongIssuer
	}
	return issuer, nil
}

// oauthKey differs for each claim, so that the client "shop" and the person "shop" are never the same.
func oauthKey(issuer, claim, subject string) key {
	if claim != "" {
		issuer += "\x00" + claim
	}
	return subjectKey(ByOAuth, issuer, subject)
}

// Issuer returns the options of an issuer, or an error if no credential can name it. t may be nil.
func (t *Tokens) Issuer(url string) (oauth.Issuer, error) {
	var lines issuerLines
	if t != nil {
		table, _ := t.current(key{})
		lines = table.issuerLines
	}
	return lines.find(url)
}
