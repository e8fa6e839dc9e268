package incoming_test

import (
	"context"
	"fmt"
	"net/http/httptest"

	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
)

func ExampleEventWriter() {
	w := httptest.NewRecorder()
	out := incoming.NewEventWriter(context.Background(), w)
	defer out.Close()
	if out.Write(incoming.EventFrame{ID: "7", Data: `{"type":"put"}`}) == nil && out.Flush() == nil {
		fmt.Print(w.Header().Get("Content-Type"), "\n", w.Body)
	}
	// Output:
	// text/event-stream
	// id: 7
	// data: {"type":"put"}
}
