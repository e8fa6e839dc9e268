package streams_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/streams"
)

func ExampleStreams_Serve() {
	open := streams.New(actors.NoMetrics, nil)
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/v1/events", http.NoBody)
	err := open.Serve(w, r, false, func(out *streams.Stream) error {
		return out.Send("7", map[string]string{"type": "member_up"})
	})
	fmt.Print(w.Body.String(), err)
	// Output:
	// id: 7
	// data: {"type":"member_up"}
	//
	// <nil>
}
