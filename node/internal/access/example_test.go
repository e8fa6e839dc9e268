package access_test

import (
	"fmt"
	"log"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
)

// A token is created for Grafana, which may only read.
func Example() {
	token, line := access.NewToken(access.Principal{Name: "grafana", Role: access.ReadOnly})

	dir, err := os.MkdirTemp("", "access")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	file := filepath.Join(dir, "tokens")
	if err := os.WriteFile(file, []byte(line+"\n"), 0o600); err != nil {
		log.Fatal(err)
	}

	tokens, err := access.OpenTokens(file, zap.NewNop())
	if err != nil {
		log.Fatal(err)
	}
	principal, ok := tokens.Authenticate(token)
	fmt.Println(principal.Name, ok, principal.Role.Allows(access.ReadOnly), principal.Role.Allows(access.Admin))
	_, ok = tokens.Authenticate("a guess")
	fmt.Println(ok)
	// Output:
	// grafana true true false
	// false
}
