package admin_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestInputsMatchOpenAPI(t *testing.T) {
	document, server := loadSpec(t), newWorld(t).server
	for name, operation := range document.operations() {
		var want []string
		parameters, _ := operation["parameters"].([]any)
		for _, p := range parameters {
			if p := document.resolve(p); p["in"] == "query" {
				want = append(want, fmt.Sprint(p["name"]))
			}
		}
		query, body := server.Input(strings.NewReplacer("config/{key}", "config/{key...}", "locks/{name}", "locks/{name...}").Replace(name))
		if !slices.Equal(query, want) || body != (operation["requestBody"] != nil) {
			t.Errorf("%s accepts %v and a body: %t; documented are %v", name, query, body, want)
		}
	}
}
