package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
)

func TestAccessCreateAddsSubjects(t *testing.T) {
	ca := signintest.NewCA(t, "company")
	shop, beside := ca.Issue("shop", time.Hour), filepath.Join(filepath.Dir(ca.File), "tokens")
	const issuer = "https://issuer.invalid"
	want := ""
	for _, c := range []struct {
		flags []string
		end   string // of the line, or "" if the flags are refused
	}{
		{[]string{"--issuer", issuer, "--subject", "anna"}, "oauth " + issuer + ` "anna"`},
		{[]string{"--client-ca", ca.File, "--subject", "cn = till, o=Acme"}, `cert certificate.pem "CN=till,O=Acme"`},
		{[]string{"--client-ca", ca.File, "--subject-of", shop.KeyFile},
			`cert certificate.pem "CN=shop,O=Acme\, Inc."`},
		{[]string{"--subject", "anna"}, ""},
		{[]string{"--issuer", issuer}, ""},
		{[]string{"--issuer=", "--subject="}, ""}, // unset variables must not make a secret
		{[]string{"--issuer", issuer, "--client-ca", ca.File, "--subject", "CN=a"}, ""},
		{[]string{"--client-ca", shop.File, "--subject", "CN=a"}, ""},
		{[]string{"--client-ca", ca.File, "--subject", "shop"}, ""},
	} {
		args := append([]string{"access", "create", "a", "--read-only", "--file", beside}, c.flags...)
		stdout, stderr, exit := run(t, args...)
		line, wantExit := "read-only a "+c.end+"\n", 0
		if c.end == "" {
			line, wantExit = "", cli.ExitUsage
		}
		if exit != wantExit || stdout != line || strings.Contains(stderr, "warning") {
			t.Errorf("%v: exit %d\n%s%s", c.flags, exit, stdout, stderr)
		}
		want += line
	}
	if text, _ := os.ReadFile(beside); string(text) != want {
		t.Errorf("the file has\n%s", text)
	}
}
