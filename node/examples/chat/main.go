// Command chat serves rooms with a page that updates live, whichever node each user has reached.
// docs/examples.md shows how to use it.
//
//	go run ./node/examples/chat dev --ephemeral
package main

import (
	"cmp"
	"embed"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// The most characters of a name and of a text.
const (
	maxName = 40
	maxText = 1000
)

// pageLines is the most lines of a History.
const pageLines = 100

var rooms = ringactor.Durable("room", handle,
	ringactor.Expose[*Say, *Said](),
	ringactor.Expose[*GetHistory, *History](),
	ringactor.ExposeEvent[*Said](),
	ringactor.EventRetention(time.Hour, 0))

// lines has all that was said in a room. A new line costs the same, however many there are.
var lines = ringactor.Items[uint64, *Said]("lines")

func handle(t *ringactor.Turn, room *Room, message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	case *Say:
		return add(t, room, m)
	case *GetHistory:
		history := &History{}
		for _, said := range lines.Before(t, cmp.Or(m.Before, room.Lines+1)) {
			if history.Lines = append(history.Lines, said); len(history.Lines) == pageLines {
				break
			}
		}
		return history, nil
	}
	return nil, ringactor.Unhandled(message)
}

func add(t *ringactor.Turn, room *Room, say *Say) (proto.Message, error) {
	if !fits(say.Name, maxName) || !fits(say.Text, maxText) {
		return nil, ringactor.Refuse("invalid", "a name has 1 to %d characters, and a text 1 to %d", maxName, maxText)
	}
	room.Lines++
	said := &Said{Line: room.Lines, Name: say.Name, Text: say.Text, TimeMs: t.Time().UnixMilli()}
	lines.Put(t, said.Line, said)
	t.Publish(said)
	return said, nil
}

func fits(s string, most int) bool {
	return strings.TrimSpace(s) != "" && utf8.RuneCountInString(s) <= most
}

//go:embed page
var page embed.FS

// routes lets everybody in, under any name. A real chat takes the name from its login.
func routes(n *cli.Node) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/v1/kinds/", ringactor.Handler(n, rooms))
	mux.Handle("GET /page/", http.FileServerFS(page))
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", "default-src 'self'; img-src data:; frame-ancestors 'none'")
		http.ServeFileFS(w, r, page, "page/chat.html")
	})
	return mux
}

var app = cli.App{Kinds: []ringactor.Kind{rooms}, Listen: ":8080", Serve: cli.HTTP(routes)}

func main() { cli.MainWith(app) }
