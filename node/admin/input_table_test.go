package admin_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/admin"
)

func TestInputsMatchOpenAPI(t *testing.T) {
	document := loadSpec(t)
	for name, operation := range document.operations() {
		var want []string
		parameters, _ := operation["parameters"].([]any)
		for _, p := range parameters {
			if p := document.resolve(p); p["in"] == "query" && name != "GET /readyz" {
				want = append(want, fmt.Sprint(p["name"]))
			}
		}
		query, body := admin.Input(strings.NewReplacer("config/{key}", "config/{key...}", "locks/{name}", "locks/{name...}").Replace(name))
		if !slices.Equal(query, want) || body != (operation["requestBody"] != nil) {
			t.Errorf("%s accepts %v and a body: %t; documented are %v", name, query, body, want)
		}
	}
}
