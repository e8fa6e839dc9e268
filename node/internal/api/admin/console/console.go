package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/status/finding"
)

//go:embed page
var page embed.FS

const (
	indexPath = "/"
	filesPath = "/console/"

	// policy lets the page load its own files and ask the server that it comes from, and nothing else.
	policy = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
)

// contentTypes are set here, because the types that mime knows depend on the machine.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8",
	".svg": "image/svg+xml", ".woff2": "font/woff2", ".txt": "text/plain; charset=utf-8",
}

type file struct {
	contentType, tag string
	content          []byte
}

func newFile(name string, content []byte) file {
	return file{contentType: contentTypes[path.Ext(name)], tag: fmt.Sprintf(`"%x"`, sha256.Sum256(content)), content: content}
}

// causesScript returns the module that tells the page which list of a kind shows the cause of a finding.
func causesScript() []byte {
	script := []byte("export const lists = {\n")
	for t := range finding.All() {
		if l := t.List; l != nil {
			script = fmt.Appendf(script, "  %s: [%q, { view: %q, place: %q }],\n", t.Cause, l.Title, l.View, l.Place)
		}
	}
	return append(script, "};\n"...)
}

var files = sync.OnceValue(readFiles)

func readFiles() map[string]file {
	out := map[string]file{filesPath + "causes.js": newFile("causes.js", causesScript())}
	err := fs.WalkDir(page, "page", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := page.ReadFile(name)
		if err != nil {
			return err
		}
		f := newFile(name, content)
		if _, _, err := mime.ParseMediaType(f.contentType); err != nil {
			return fmt.Errorf("%s has no content type: %w", name, err)
		}
		at := filesPath + path.Base(name)
		if path.Base(name) == "index.html" {
			at = indexPath
		}
		out[at] = f
		return nil
	})
	if err != nil {
		panic("console: " + err.Error())
	}
	return out
}

// Handler answers requests for the page and its files, and passes all others to next.
func Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f, ok := files()[r.URL.Path]
		if !ok || r.Method != http.MethodGet && r.Method != http.MethodHead {
			next.ServeHTTP(w, r)
			return
		}
		h := w.Header()
		h.Set("Content-Type", f.contentType)
		h.Set("Cache-Control", "no-cache") // the browser asks whether the file has changed, so that an upgraded node gets its own page
		h.Set("ETag", f.tag)
		h.Set("Content-Security-Policy", policy)
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("X-Content-Type-Options", "nosniff")
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.content))
	})
}
