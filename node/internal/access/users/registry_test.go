package users_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/users"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// bench is the metadata of a cluster, with the token files of two nodes. The first one serves all changes.
type bench struct {
	t       testing.TB
	cluster string
	state   metadata.State
	index   uint64
	nodes   [2]*access.Tokens
}

func openFile(t testing.TB, text string) *access.Tokens {
	file := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	tokens, _ := access.OpenTokens(file, zap.NewNop())
	return tokens
}

func newBench(t testing.TB, first, second string) *bench {
	b := &bench{t: t, cluster: "c1", nodes: [2]*access.Tokens{openFile(t, first), openFile(t, second)}}
	b.state = (&metadata.Machine{}).State()
	for _, tokens := range b.nodes {
		tokens.FollowCluster()
	}
	b.must(b.apply(&metadata.RegisterNode{Node: &metadata.Node{
		NodeId: 1, Replica: 10, Address: "node1:9093", Weight: 1, Generation: 1, FeatureLevel: featurelevel.Latest,
	}}))
	return b
}

func (b *bench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *bench) apply(command proto.Message) error {
	b.index++
	next, _, err := b.state.Apply(b.index, command)
	if err == nil {
		b.state = next
		for _, tokens := range b.nodes {
			directory, _ := users.DirectoryOf(next, b.cluster)
			tokens.SetDirectory(directory)
		}
	}
	return err
}

func (b *bench) draft() *users.Registry {
	draft, err := users.Read(b.state, b.cluster, b.nodes[0].Lines(), time.Now())
	b.must(err)
	return draft
}

func (b *bench) change(edit func(*users.Registry) error) error {
	draft := b.draft()
	if err := edit(draft); err != nil {
		return err
	}
	command, err := draft.Command()
	if err != nil {
		return err
	}
	return b.apply(command)
}

func (b *bench) refuses(code client.Code, edit func(*users.Registry) error) {
	b.t.Helper()
	if err := b.change(edit); !errors.Is(err, code) {
		b.t.Errorf("got %v, want the code %s", err, code)
	}
}

// expect takes the roles of tokens on both nodes.
func (b *bench) expect(roles map[string]access.Role) {
	b.t.Helper()
	for i, tokens := range b.nodes {
		for token, want := range roles {
			if got, _ := tokens.Authenticate(token); got.Role != want {
				b.t.Errorf("node %d gives %s the role %q, want %q", i+1, token, got.Role, want)
			}
		}
	}
}

func (b *bench) lines(text string) []access.Line { return openFile(b.t, text).Lines() }

func secret(token string, role access.Role) access.Credential {
	return access.Credential{Role: role, Hash: fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(token)))}
}

const root = "admin root root-token\n"

func TestARevocationOverridesEveryFile(t *testing.T) {
	b := newBench(t, root+"admin ann ann-token\n",
		root+"admin ann ann-other\nadmin renamed ann-token\nadmin bob bob-token\n")
	b.must(b.change(func(r *users.Registry) error { return r.Revoke("ann", false) }))
	b.refuses(client.CodeNotFound, func(r *users.Registry) error { return r.Revoke("bob", false) })
	b.must(b.change(func(r *users.Registry) error { return r.Revoke("bob", true) }))
	b.expect(map[string]access.Role{"root-token": access.Admin, "ann-token": "", "ann-other": "", "bob-token": ""})
	if got := b.nodes[1].RevokedAdmins(); !slices.Equal(got, []int{2, 3, 4}) {
		t.Errorf("the revoked lines are %v", got)
	}

	b.refuses(client.CodeRefused, func(r *users.Registry) error { return r.Create("ann", secret("ann-token", access.Admin)) })
	b.refuses(client.CodeRefused, func(r *users.Registry) error { return r.Apply(b.lines("admin bob bob-token"), false) })
	b.must(b.change(func(r *users.Registry) error {
		skipped, err := r.Import(b.nodes[1].Lines())
		if !slices.Equal(skipped, []string{"ann", "bob", "renamed"}) {
			t.Errorf("the import skips %v", skipped)
		}
		return err
	}))
	b.must(b.change(func(r *users.Registry) error { return r.Create("ann", secret("ann-new", access.ReadOnly)) }))
	b.expect(map[string]access.Role{"ann-new": access.ReadOnly, "ann-token": "", "ann-other": "", "bob-token": ""})
}

func TestNoChangeLeavesTheClusterWithoutAnAdmin(t *testing.T) {
	b := newBench(t, "", "")
	b.refuses(client.CodeRefused, func(r *users.Registry) error { return r.Create("viewer", secret("v", access.ReadOnly)) })
	b.must(b.change(func(r *users.Registry) error { return r.Create("ann", secret("a", access.Admin)) }))
	b.refuses(client.CodeRefused, func(r *users.Registry) error { return r.Revoke("ann", false) })
	b.refuses(client.CodeRefused, func(r *users.Registry) error { return r.SetRole("ann", "", access.ReadOnly) })
	b.refuses(client.CodeRefused, func(r *users.Registry) error { return r.Rotate("ann", secret("b", access.ReadOnly), time.Hour) })
	b.refuses(client.CodeRefused, func(r *users.Registry) error { return r.Apply(b.lines("read-only viewer v"), true) })

	// Two admins revoke each other at the same time.
	b.must(b.change(func(r *users.Registry) error { return r.Create("bob", secret("b", access.Admin)) }))
	late := b.draft()
	b.must(late.Revoke("ann", false))
	command, err := late.Command()
	b.must(err)
	b.must(b.change(func(r *users.Registry) error { return r.Revoke("bob", false) }))
	if b.apply(command) == nil {
		t.Error("both revocations have succeeded")
	}
	b.expect(map[string]access.Role{"a": access.Admin, "b": ""})

	withFile := newBench(t, root, root)
	withFile.refuses(client.CodeRefused, func(r *users.Registry) error { return r.Revoke("root", false) })
}

func TestARotatedTokenEndsWithItsGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const team, file = access.Role("kafka:produce=orders"), root + "kafka:produce=orders shop old\n"
		b := newBench(t, file, file)
		b.must(b.change(func(r *users.Registry) error {
			_, err := r.Import(b.nodes[0].Lines())
			return err
		}))
		b.must(b.change(func(r *users.Registry) error { return r.Rotate("shop", secret("new", ""), time.Hour) }))
		b.must(b.change(func(r *users.Registry) error { return r.Apply(b.lines(file+string(team)+" shop new"), false) }))
		b.must(b.change(func(r *users.Registry) error { return r.Rotate("shop", secret("newer", ""), 2*time.Hour) }))
		<-time.After(time.Hour - time.Millisecond)
		b.expect(map[string]access.Role{"old": team, "new": team, "newer": team})
		<-time.After(time.Millisecond)
		b.expect(map[string]access.Role{"old": "", "new": team, "newer": team})
		for i := range 300 { // more than a user remembers
			b.must(b.change(func(r *users.Registry) error { return r.Rotate("shop", secret(fmt.Sprint(i), ""), 0) }))
		}
		b.expect(map[string]access.Role{"old": "", "new": "", "newer": "", "298": "", "299": team})
	})
}

func TestApplyDeletesUsersOnlyWithPrune(t *testing.T) {
	b := newBench(t, root, root)
	apply := func(text string, prune bool) {
		t.Helper()
		b.must(b.change(func(r *users.Registry) error { return r.Apply(b.lines(text), prune) }))
	}
	apply("admin ann a1\nread-only ann a2\nread-only bob b1\n", false)
	b.expect(map[string]access.Role{"a1": access.Admin, "a2": access.ReadOnly, "b1": access.ReadOnly})
	apply("read-only ann a1\n", false)
	b.expect(map[string]access.Role{"a1": access.ReadOnly, "a2": "", "b1": access.ReadOnly})
	apply("admin anna a1\n", true)
	b.expect(map[string]access.Role{"a1": access.Admin, "b1": "", "root-token": access.Admin})

	again := b.draft()
	b.must(again.Apply(b.lines("admin anna a1\n"), true))
	if changed := again.Changed(); len(changed) > 0 {
		t.Errorf("applying the same file again changes %v", changed)
	}
}

func TestNoUserChangesWhileANodeWouldIgnoreIt(t *testing.T) {
	b := newBench(t, root+"admin ann a\n", root)
	b.must(b.apply(&metadata.RegisterNode{Node: &metadata.Node{
		NodeId: 2, Replica: 20, Address: "node2:9093", Weight: 1, Generation: 1, FeatureLevel: 13,
	}}))
	b.refuses(client.CodeUnsupported, func(r *users.Registry) error { return r.Revoke("ann", false) })
}

func TestFaultyCredentialsAreRefused(t *testing.T) {
	b := newBench(t, root, root)
	for _, c := range []access.Credential{
		secret("", access.Admin),
		secret("a", ""),
		secret("a", "keys:a b"),
		{Role: access.Admin, Hash: "a-token-in-plain-text"},
		{Role: access.Admin, Subject: "anna"},
		{Role: access.Admin, Issuer: "https://issuer.invalid"},
		{Role: access.Admin, Issuer: "https://issuer.invalid", Subject: "a", Hash: secret("a", "").Hash},
		{Role: access.Admin, CAs: "no certificate", Subject: "CN=shop"},
	} {
		b.refuses(client.CodeInvalid, func(r *users.Registry) error { return r.Create("ann", c) })
	}
	b.refuses(client.CodeInvalid, func(r *users.Registry) error { return r.Create("../head", secret("a", access.Admin)) })
}

// The key of a subject is the hash of "22 https://issuer.invalidanna".
// A restore and a recovery both give the cluster a new id.
func TestUsersOfAnotherClusterNeedAConfirmation(t *testing.T) {
	b := newBench(t, root, root)
	b.must(b.change(func(r *users.Registry) error { return r.Create("ann", secret("ann", access.ReadOnly)) }))
	b.expect(map[string]access.Role{"ann": access.ReadOnly})
	b.cluster = "c2"
	b.nodes = newBench(t, root, root).nodes
	for _, tokens := range b.nodes {
		tokens.FollowCluster()
	}
	b.must(b.apply(&metadata.SetConfig{Key: "any", Value: []byte("change")}))
	b.expect(map[string]access.Role{"ann": ""})
	b.must(b.change(func(r *users.Registry) error { return r.Confirm(nil) }))
	b.expect(map[string]access.Role{"ann": access.ReadOnly})
}

func TestGoldenUsersOpen(t *testing.T) {
	const file = root + "admin ann revoked\nadmin bob of-a-closed-name\nadmin anna oauth https://issuer.invalid anna\n"
	b := newBench(t, file, file)
	for key, value := range map[string]string{
		"users/ann": `{"credentials":[{"role":"read-only","hash":"sha256:ec654fac9599f62e79e2706abef23dfb7c07c08185aa86db4d8695f0b718d1b3"},` +
			`{"role":"admin","hash":"sha256:f42546d5ecdd452509808b2d6d0413b5a738c70a793b99ccf8ed6f423aac83d3","until_ms":1}],` +
			`"revoked":[":4bb47f186df233e48b09d241ee4defb821add0c35ac8311469fe1522c6813dd5",` +
			`"oauth:3154ebc1fd0916c6b3b6fb9f411d453938fdaea56e2c08e0a96055de409a2260"]}`,
		"users/bob": `{"closes_files":true}`,
		"nodes/1":   `{"revision":1000,"file":7}`,
	} {
		b.must(b.apply(&metadata.SetConfig{Key: "cluster$access/" + key, Value: []byte(value)}))
	}
	b.must(b.apply(&metadata.SetConfig{Key: "cluster$access/head", Value: []byte(`{"format":1,"cluster":"c1"}`)}))
	b.expect(map[string]access.Role{"valid": access.ReadOnly, "rotated": "", "revoked": "", "of-a-closed-name": ""})
	if got := b.nodes[0].RevokedAdmins(); !slices.Equal(got, []int{2, 3, 4}) {
		t.Errorf("the revoked lines are %v", got)
	}
	if lagging, _ := users.Lagging(b.state, 1000); len(lagging) > 0 {
		t.Errorf("the nodes %v lag", lagging)
	}
}

func BenchmarkAuthenticate(b *testing.B) {
	for _, count := range []int{10, 10_000} {
		var all []access.User
		for i := range count {
			name := fmt.Sprint("team-", i)
			all = append(all, access.User{Name: name, Credentials: []access.Credential{secret(name, access.ReadOnly)}})
		}
		tokens := openFile(b, root)
		tokens.FollowCluster()
		tokens.SetDirectory(access.NewDirectory(all))
		b.Run(fmt.Sprint(count, "-users"), func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				if _, ok := tokens.Authenticate(all[i%count].Name); !ok {
					b.Fatal("a user is refused")
				}
			}
		})
	}
}
