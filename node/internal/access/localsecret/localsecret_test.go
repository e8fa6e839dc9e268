package localsecret

import (
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
)

func useNewHome(t *testing.T) {
	home := t.TempDir()
	for _, variable := range []string{"XDG_CONFIG_HOME", "HOME", "AppData"} {
		t.Setenv(variable, home)
	}
}

func open(t *testing.T, dataDir string) *Secrets {
	s, err := Open(dataDir)
	if err != nil {
		t.Error(err)
	}
	return s
}

func TestNodesThatStartTogetherShareOneSecret(t *testing.T) {
	useNewHome(t)
	var nodes [8]*Secrets
	var all sync.WaitGroup
	for i := range nodes {
		all.Go(func() { nodes[i] = open(t, t.TempDir()) })
	}
	all.Wait()
	for _, s := range nodes {
		if !s.Accept(nodes[0].Lasting) || s.Accept("") || s.Accept("a guess") {
			t.Errorf("%+v differs from %+v, or accepts anything", s, nodes[0])
		}
	}
	if (*Secrets)(nil).Accept(ofProcess()) {
		t.Error("a node without secrets accepts one")
	}
}

func TestASecretThatOthersCanReadIsNotUsed(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the mode of a file says nothing about access on Windows")
	}
	useNewHome(t)
	dataDir := t.TempDir()
	leaked := open(t, dataDir)
	if err := os.Chmod(leaked.Path, 0o644); err != nil {
		t.Fatal(err)
	}
	if next := open(t, dataDir); next.Accept(leaked.Lasting) || filepath.Dir(next.Path) != dataDir {
		t.Errorf("after %+v, the node has %+v", leaked, next)
	}
}

func TestClientsFindASecretOnlyForTheNodesSocket(t *testing.T) {
	useNewHome(t)
	s := open(t, t.TempDir())
	withdraw, err := Publish("127.0.0.1:9094")
	if found := For("127.0.0.1:9094"); err != nil || !s.Accept(found) || found == s.Lasting {
		t.Errorf("clients find %q: %v", found, err)
	}
	for _, other := range []string{"127.0.0.1:9095", "127.0.0.2:9094", "[::1]:9094", "localhost:9094", "../x:1"} {
		if For(other) != "" {
			t.Errorf("the secret would go to %s", other)
		}
	}
	withdraw()
	if For("127.0.0.1:9094") != "" {
		t.Error("the secret would go to the next owner of the port")
	}
}
