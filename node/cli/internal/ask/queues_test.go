//go:build long

package ask

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestOnlyAnOffsetBeyondTheEndIsTakenForACutLog(t *testing.T) {
	for reason, want := range map[string]error{client.ReasonBeyondEnd: nil, "": client.CodeInvalid} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusBadRequest)
			_ = json.NewEncoder(w).Encode(client.Error{Code: client.CodeInvalid, Message: "no", Reason: reason})
		}))
		t.Cleanup(node.Close)
		c, err := client.New(client.Config{Addresses: []string{node.URL}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		dead := []deadRecord{{DeadRecord: client.DeadRecord{Topic: "orders", Offset: 7}}, {DeadRecord: client.DeadRecord{Topic: "orders", Offset: 99}}}
		if err := addValues(t.Context(), c, dead); !errors.Is(err, want) {
			t.Errorf("with the reason %q: got %v, want %v", reason, err, want)
		}
	}
}
