package incoming_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
)

func ExampleCheckOrigin() {
	r := httptest.NewRequest(http.MethodPost, "http://shop.example/", http.NoBody)
	r.Header.Set("Origin", "http://shop.example")
	fmt.Println(incoming.CheckOrigin(r))
	r.Header.Set("Sec-Fetch-Site", "cross-site")
	fmt.Println(incoming.CheckOrigin(r))
	// Output:
	// <nil>
	// the request comes from a page of another site
}
