package console_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/console"
)

func ExampleHandler() {
	api := http.NotFoundHandler()
	server := httptest.NewServer(console.Handler(api))
	defer server.Close()
	res, err := http.Get(server.URL)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer res.Body.Close()
	fmt.Println(res.Status, res.Header.Get("Content-Type"))
	// Output: 200 OK text/html; charset=utf-8
}
