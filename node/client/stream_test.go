package client_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// streamOf serves one part of a stream for each request, and records the positions that are asked for.
func streamOf(asked *[]string, parts ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		*asked = append(*asked, r.URL.Query().Get("after"))
		if len(parts) == 0 {
			answer(w, 401, `{"code":"unauthorized","message":"no"}`)
			return
		}
		part := parts[0]
		parts = parts[1:]
		_, _ = io.WriteString(w, part)
		if strings.HasSuffix(part, "cut") {
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		}
	}
}

func TestStreamContinuesWhereItWasInterrupted(t *testing.T) {
	var asked []string
	n := serve(t, streamOf(&asked,
		"id: 5\n\n: a comment\n\nid: 6\ndata: {\"type\":\"node_ready\",\ndata: \"message\":\"a\"}\n\ndata: {\"cut",
		"id:7\r\ndata:{\"type\":\"node_ready\",\"message\":\"b\"}\r\n\r\n",
		"id: 8\n\n"))
	var got []string
	interruptions := 0
	for e, err := range connect(t, n.URL).Events(t.Context(), client.EventOptions{After: "4", Interrupted: func(error) { interruptions++ }}) {
		if err != nil {
			got = append(got, fmt.Sprint(errors.Is(err, client.CodeUnauthorized)))
			break
		}
		got = append(got, e.Message)
	}
	if fmt.Sprint(got, asked, interruptions) != "[a b true] [4 6 7 8] 3" {
		t.Error(got, asked, interruptions)
	}
}

func TestStreamThatCannotBegin(t *testing.T) {
	for _, err := range connect(t, freeport.Address(t)).Events(t.Context(), client.EventOptions{}) {
		if !errors.Is(err, client.CodeUnreachable) {
			t.Error(err)
		}
	}
	var asked []string
	busy, other := serve(t, failing(client.CodeBusy)), serve(t, streamOf(&asked, "data: {\"type\":\"put\",\"key\":\"k\",\"value_base64\":\"/w==\"}\n\n"))
	for c, err := range connect(t, busy.URL, other.URL).WatchConfig(t.Context(), client.WatchOptions{Recorded: true}) {
		if err != nil || c.Key != "k" || string(c.Value) != "\xff" {
			t.Errorf("%+v, %v", c, err)
		}
	}
}

// A proxy's maintenance page may answer like this.
func TestStreamRefusesASuccessThatIsNoStream(t *testing.T) {
	n := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	var last error
	for _, last = range connect(t, n.URL).Events(t.Context(), client.EventOptions{}) {
		break
	}
	if !errors.Is(last, client.CodeInvalid) {
		t.Errorf("the stream ends with %v, want an error with the code invalid", last)
	}
}
