package page

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// insert: type Poll struct

func _(adminAddresses []string, id, cursor string) {
	// insert: client.New(
	use(reply, err)
}

func _(mux *http.ServeMux, requireLogin func(http.Handler) http.Handler, teamOf func(*http.Request) string) {
	// insert: HandlerWithTransactions(
}
