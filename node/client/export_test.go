package client_test

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestImportNamesTheLinesThatItHasNotSent(t *testing.T) {
	c, err := client.New(client.Config{Addresses: []string{"127.0.0.1:1"}}) // it is never asked
	if err != nil {
		t.Fatal(err)
	}
	for _, bad := range []string{`{"key":"b","continues":true}`, strings.Repeat("x", 5<<20)} {
		_, err := c.Durable("cart").Import(t.Context(), strings.NewReader("{\"key\":\"a\"}\n"+bad), client.ImportOptions{})
		if err == nil || !strings.Contains(err.Error(), "line 2: ") || !strings.HasSuffix(err.Error(), "no line from line 1 on is imported") {
			t.Errorf("%.30s: %v", bad, err)
		}
	}
}
