package command

import (
	"context"
	"os"
	"strings"
	"sync"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

// followToken reads a file again for each request, so that a command outlives a token which another program renews
// there. While the file is being rewritten, the previous token counts. A pipe is read only once.
func followToken(path string) (func(context.Context) (string, error), error) {
	token, err := readToken(path)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(path)
	isRegular := err == nil && info.Mode().IsRegular()
	var mu sync.Mutex
	return func(context.Context) (string, error) {
		mu.Lock()
		defer mu.Unlock()
		if !isRegular {
			return token, nil
		}
		if next, err := readToken(path); err == nil {
			token = next
		}
		return token, nil
	}, nil
}

func readToken(path string) (string, error) {
	b, err := wholefile.Read(path)
	if err != nil {
		return "", Usage("read the token: %w", err)
	}
	words := strings.Fields(textfile.Lines(b))
	switch {
	case len(words) > 0 && strings.Contains(words[0], "\x00"):
		return "", Usage("%s has zero bytes, as UTF-16 does: save it as UTF-8", path)
	case len(words) != 1:
		return "", Usage("%s does not contain one token and nothing else; "+
			"the token file of the nodes does not work here", path)
	}
	return words[0], nil
}
