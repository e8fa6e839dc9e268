//go:build long

package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestCommandsKnowTheLogsOfTheConfiguration(t *testing.T) {
	p := &program{t, t.TempDir()}
	p.must("tls", "ca", "create", "--out", filepath.Join(p.dir, "ca"))
	config, _ := p.config("node")
	yaml, err := os.ReadFile(config)
	if err == nil {
		err = os.WriteFile(config, append(yaml, "  logs: {topics: \"orders*\"}\n"...), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	workers := ringactor.Actors("jobs", actor.PropsFromFunc(func(actor.Context) {}), ringactor.Replicas(1))
	o := &operator{t: t, kind: workers}
	defer o.start("run", "--config", config)()
	o.sees("kinds describe jobs", 0, "")
	o.sees("wait", 0, "")
	for name, wantsWarning := range map[string]bool{"orders": false, "other": true} {
		stdout, stderr, exit := run(t, "topics", "create", name, "--replication-factor", "1", "--server", o.server)
		if exit != 0 || strings.Contains(stderr, "stores no events") != wantsWarning || strings.Contains(stdout, "log.records") != (name == "orders") {
			t.Errorf("%s: exit code %d, with the output\n%s\nand the messages\n%s", name, exit, stdout, stderr)
		}
	}
	o.sees("topics update orders --set log.records=false", 2, "fixed when a topic is created")
	o.sees("backup save -o json "+filepath.Join(p.dir, "backup"), 0, `"topic": "orders"`)
	o.sees("deploy check", 0, "0 errors, 0 warnings")
	next := &operator{t, topiclog.Topics("own", topiclog.Files("own")), o.server}
	next.sees("deploy check", 0, "only if logs.topics is set")
}
