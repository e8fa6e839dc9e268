package sse_test

import (
	"context"
	"fmt"
	"net/http/httptest"

	"github.com/hupe1980/rivven-cluster/internal/web/sse"
)

func ExampleWriter() {
	w := httptest.NewRecorder()
	out := sse.NewWriter(context.Background(), w)
	defer out.Close()
	if out.Write(sse.Frame{ID: "7", Data: `{"type":"put"}`}) == nil && out.Flush() == nil {
		fmt.Print(w.Header().Get("Content-Type"), "\n", w.Body)
	}
	// Output:
	// text/event-stream
	// id: 7
	// data: {"type":"put"}
}
