package cli_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// A proxy that passes on only some routes answers the others with not_found. That says nothing about the readers.
func TestDeleteAndTrimRefuseIfTheReadersAreNotFound(t *testing.T) {
	for _, missing := range []string{"/v1/consumers", "/v1/kafka-groups"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method != http.MethodGet:
				t.Errorf("without %s, the command sends %s %s", missing, r.Method, r.URL.Path)
				reply(w, http.StatusOK, struct{}{})
			case r.URL.Path == missing:
				reply(w, http.StatusNotFound, client.Error{Code: client.CodeNotFound, Message: "no route"})
			case r.URL.Path == "/v1/topics/orders":
				reply(w, http.StatusOK, client.Topic{Name: "orders", Tracked: true})
			default:
				reply(w, http.StatusOK, struct{}{})
			}
		}))
		t.Cleanup(server.Close)
		for _, line := range []string{"topics delete orders", "topics trim orders 0 --offset 1"} {
			_, messages, exit := run(t, append(strings.Fields(line), "--server", server.URL)...)
			if exit != cli.ExitUsage || !strings.Contains(messages, "it is unknown whether") || !strings.Contains(messages, "add --accept-loss") {
				t.Errorf("%s without %s: exit %d\n%s", line, missing, exit, messages)
			}
		}
	}
}
