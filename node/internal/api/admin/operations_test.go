package admin_test

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

func TestNewOperation(t *testing.T) {
	type greeting struct {
		Word string `json:"word"`
	}
	type greeted struct {
		Sentence string `json:"sentence"`
	}
	const tokens = "admin a admin-token\nread-only b viewer-token\ncaller:cart c cart-token\ncaller:room d room-token\nkeys:jobs/ e worker-token\n"
	for needs, admitted := range map[operation.Need][]string{
		operation.Admin:    {"admin-token"},
		operation.ReadOnly: {"admin-token", "viewer-token"},
		operation.CallKind: {"admin-token", "cart-token"},
	} {
		greet := operation.Of[*greeting, *greeted]{Spec: &operation.Spec{
			Route:      "POST /v1/greetings/{name}/{key}",
			Needs:      needs,
			Parameters: []operation.Parameter{{Name: "end"}},
		}}
		var served atomic.Int64
		server := newWorld(t, withTokens(t, tokens)).server
		admin.Add(server, greet, func(_ http.ResponseWriter, r *http.Request, decode func(*greeting) error) (*greeted, error) {
			served.Add(1)
			var in greeting
			if err := decode(&in); err != nil {
				return nil, err
			}
			return &greeted{in.Word + " " + r.PathValue("key") + r.URL.Query().Get("end")}, nil
		})
		address := serve(t, server.Handler())
		call := func(token, parameter string) (*greeted, error) {
			c, err := client.New(client.Config{Addresses: []string{address}, Token: token})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			return client.Invoke(t.Context(), c, greet, &greeting{"hello"}, url.Values{parameter: {"!"}}, "cart", "../{a} b")
		}

		for _, token := range []string{"admin-token", "viewer-token", "cart-token", "room-token", "worker-token"} {
			got, err := call(token, "end")
			if isAdmitted := slices.Contains(admitted, token); isAdmitted && (err != nil || got.Sentence != "hello ../{a} b!") {
				t.Errorf("need %d, %s: %v, %v", needs, token, got, err)
			} else if !isAdmitted && !errors.Is(err, client.CodeForbidden) {
				t.Errorf("need %d, %s: %v, want it forbidden", needs, token, err)
			}
		}
		if _, err := call("", "end"); !errors.Is(err, client.CodeUnauthorized) {
			t.Errorf("need %d, without a token: %v", needs, err)
		}
		if _, err := call("admin-token", "undeclared"); !errors.Is(err, client.CodeInvalid) {
			t.Errorf("need %d, with an undeclared parameter: %v", needs, err)
		}
		if got := served.Load(); got != int64(len(admitted)) {
			t.Errorf("need %d: the handler ran %d times, want %d", needs, got, len(admitted))
		}
	}
}
