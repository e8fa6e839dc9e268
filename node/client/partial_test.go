package client_test

import (
	"errors"
	"net/http"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestAChangeThatFailsOnALaterPageHasAnUnknownOutcome(t *testing.T) {
	unavailable := failing(client.CodeUnavailable)
	laterPages := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("after") {
			unavailable(w, r)
		} else {
			answer(w, http.StatusOK, `{"count":1,"next":"x"}`)
		}
	}
	for want, node := range map[client.Code]http.HandlerFunc{client.CodeUnavailable: unavailable, client.CodeUnknownOutcome: laterPages} {
		kind := clientOfHandlers(t, 0, node).Durable("cart")
		_, purge := kind.Purge(t.Context(), client.PurgeOptions{})
		_, drop := kind.DropStuck(t.Context(), client.PendingFilter{})
		erase := kind.EraseKey(t.Context(), "ann", client.EraseOptions{})
		for name, err := range map[string]error{"purge": purge, "drop": drop, "erase": erase} {
			if !errors.Is(err, want) {
				t.Errorf("%s: got %#v, want the code %s", name, err, want)
			}
		}
	}
}
