package admin_test

import (
	"encoding/json"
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
		query, body := admin.Input(strings.Replace(name, "config/{key}", "config/{key...}", 1))
		if !slices.Equal(query, want) || body != (operation["requestBody"] != nil) {
			t.Errorf("%s accepts %v and a body: %t; documented are %v", name, query, body, want)
		}
	}
}

func FuzzEncodedJSONIsLossless(f *testing.F) {
	f.Add(`{"a":"\ud83d\ude00\\","b":{"a":":"}}`)
	f.Fuzz(func(t *testing.T, text string) {
		if json.Valid([]byte(text)) {
			_ = admin.CheckLossless([]byte(text))
		}
		b, _ := json.Marshal(map[string]string{"a": text, "b": text})
		if err := admin.CheckLossless(b); err != nil {
			t.Errorf("%s: %v", b, err)
		}
	})
}
