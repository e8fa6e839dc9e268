//go:build long

package cli_test

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/topictest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// operator runs the commands of an app with tracked topics.
type operator struct {
	t      *testing.T
	kind   ringactor.Kind
	server string
}

// start runs nodes, and sends the later commands to node 1.
func (o *operator) start(args ...string) (stop func() int) {
	address := make(chan string, 1)
	_, stop = startApp(o.t, cli.App{Kinds: []ringactor.Kind{o.kind}, Listen: "127.0.0.1:0", Serve: cli.HTTP(func(n *cli.Node) http.Handler {
		if n.Config().ID == 1 {
			address <- n.AdminAddress()
		}
		return http.NotFoundHandler()
	})}, args...)
	o.server = await.Value(o.t, address)
	return stop
}

// sees repeats a command until it has an exit code and prints a text.
func (o *operator) sees(line string, exit int, text string) string {
	o.t.Helper()
	for end := time.Now().Add(time.Minute); ; {
		out := newTranscript()
		got := cli.App{Kinds: []ringactor.Kind{o.kind}}.Run(o.t.Context(), append(strings.Fields(line), "--server", o.server), out, out)
		if got == exit && strings.Contains(out.String(), text) {
			return out.String()
		}
		if time.Now().After(end) || live.Sleep(o.t.Context(), nil, 50*time.Millisecond) != nil {
			o.t.Fatalf("%s: exit %d, want %d and %q\n%s", line, got, exit, text, out)
		}
	}
}

// follows runs the command of a next step that begins with some words.
func (o *operator) follows(status, words string) {
	o.t.Helper()
	_, rest, _ := strings.Cut(status, words)
	rest, _, _ = strings.Cut(rest, `"`)
	o.sees(words+rest, 0, "")
}

func TestDrainWaitsForTheDataOfTopics(t *testing.T) {
	await.Long(t)
	app := &topictest.App{}
	o := &operator{t: t, kind: app.Kind("log")}
	o.start("dev", "--admin-port", "0", "--data-dir", t.TempDir())
	o.sees("wait --nodes 3", 0, "")
	o.sees("topics create log --partitions 3 --replication-factor 2", 0, "")
	o.sees("wait", 0, "")
	o.sees("members can-stop 3", 4, "would keep 1 replica in sync, and writes need 2")

	app.HoldCopies.Store(true)
	app.HoldDrops.Store(true)
	o.sees("members drain 3 --wait 100ms", 5, "has reached offset 40 of 100")
	o.sees("wait --timeout 1s", 5, "waiting: replicas are not ready in 2 partitions")
	app.HoldCopies.Store(false)
	o.sees("members drain 3 --wait 100ms", 5, "0 replicas and 0 leaderships left; deleting the data of 2 partitions")
	app.HoldDrops.Store(false)
	o.sees("members drain 3", 0, "is drained")
	o.sees("members can-stop 3", 0, "")

	app.HoldCopies.Store(true)
	api, err := client.New(client.Config{Addresses: []string{o.server}})
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	if _, err := api.StopDevNode(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	o.follows(o.sees("status", client.CauseNodeDown.ExitCode(), "topic_below_minimum"), "topics update")
	o.sees("wait --nodes 2", 0, "")
	o.sees("members undrain 3", 0, "")
	o.sees("members drain 2 --wait 100ms", 5, "")
	o.sees("members remove 2", 4, "its drain waits for topic log/")
	app.HoldCopies.Store(false)
	o.sees("members drain 2", 0, "is drained")
	o.sees("members remove 2", 0, "")
}

func TestTrackedTopicsThroughDeploymentAndRestore(t *testing.T) {
	await.Long(t)
	app, p := &topictest.App{}, &program{t, t.TempDir()}
	p.must("tls", "ca", "create", "--out", filepath.Join(p.dir, "ca"))
	config, data := p.config("node")
	backup, plan, own := filepath.Join(p.dir, "backup"), filepath.Join(p.dir, "plan"), filepath.Join(data, "topics", "log")
	if err := os.MkdirAll(own, 0o700); err != nil {
		t.Fatal(err)
	}
	o := &operator{t: t, kind: app.Kind("l*")}
	stop := o.start("run", "--config", config)
	for _, line := range []string{"wait", "topics create log --replication-factor 1 --set log.backup=false", "topics create plain --replication-factor 1", "wait"} {
		o.sees(line, 0, "")
	}
	o.sees("backup save "+backup, 0, `only the metadata of 1 tracked topic, such as "log"`)
	o.sees("deploy check", 0, "0 errors, 0 warnings")
	other := &operator{t, app.Kind("plain"), o.server}
	other.sees("deploy check", 4, "doesn't declare the tracked topic log")
	other.sees("deploy check", 4, "the topic plain is untracked")
	stop()

	stop = other.start("run", "--config", config)
	other.sees("status", client.CauseTopicUndeclared.ExitCode(), "no node declares the topic")
	other.sees("deploy check", 0, "neither this program nor a running one")
	other.sees("wait", 0, "")
	stop()

	for _, steps := range [][2][]string{
		{{"recover", "reset"}, {"backup", "restore", backup}},
		{{"recover", "plan", "--out", plan}, {"recover", "apply", "--plan", plan}},
	} {
		p.must(append(steps[0], "--config", config)...)
		out := p.must(append(steps[1], "--config", config)...)
		if _, err := os.Stat(own); err != nil || !strings.Contains(out, "tracked topics are offline until") {
			t.Fatalf("%v: %v\n%s", steps, err, out)
		}
		stop = o.start("run", "--config", config)
		o.sees("status -o json", 0, `"topic_health"`)
		stop()
	}

	app.Wipe(1)
	o.start("run", "--config", config)
	status := o.sees("status", client.CauseTopicOffline.ExitCode(), "offline  node 1 has lost the last copy")
	o.sees("topics elect log --accept-loss --dry-run", 0, "0       would go on")
	o.sees("topics describe log", 0, "offline")
	o.follows(status, "topics elect")
	o.sees("status", 0, "healthy")
	o.sees("topics elect log --accept-loss", 4, "no partition of topic")
	o.sees("topics elect log --node 1", 2, "PARTITION is missing")
	o.sees("topics create late --replication-factor 1 --adopt "+strings.Repeat("ab", 16), 3, "no node stores data of topic")
	o.sees("topics describe late", 3, "")
}

func TestLossIsAcceptedForAWholeTopic(t *testing.T) {
	await.Long(t)
	app, p := &topictest.App{}, &program{t, t.TempDir()}
	p.must("tls", "ca", "create", "--out", filepath.Join(p.dir, "ca"))
	config, _ := p.config("node")
	o := &operator{t: t, kind: app.Kind("log")}
	stop := o.start("run", "--config", config)
	for _, line := range []string{"wait", "topics create log --partitions 20 --replication-factor 1", "wait"} {
		o.sees(line, 0, "")
	}
	stop()
	app.Wipe(1)
	o.start("run", "--config", config)
	o.sees("topics elect log --accept-loss --dry-run", 0, "offline: 20 partitions")
	o.sees("topics elect log --accept-loss", 0, "")
	o.sees("status", 0, "healthy")
}

func TestAppCanHandOverBeforeItStopsServing(t *testing.T) {
	await.Long(t)
	for _, first := range []bool{false, true} {
		o := &operator{t: t, kind: (&topictest.App{}).Kind("log")}
		address, ledAtTheEnd := make(chan string, 1), make(chan []string, 1)
		app := cli.App{Kinds: []ringactor.Kind{o.kind}, HandOverFirst: first, Serve: func(ctx context.Context, n *cli.Node) error {
			if n.Config().ID == 1 {
				address <- n.AdminAddress()
			}
			if <-ctx.Done(); n.Config().ID != 3 {
				return nil
			}
			topics, _, err := n.Topics().Stale().List(context.WithoutCancel(ctx), topic.Page{})
			var led []string
			for _, d := range topics {
				if slices.ContainsFunc(d.Partitions, func(p topic.Partition) bool { return p.Leader == 3 }) {
					led = append(led, d.Name)
				}
			}
			ledAtTheEnd <- led
			return err
		}}
		_, stop := startApp(t, app, "dev", "--admin-port", "0", "--data-dir", t.TempDir())
		o.server = await.Value(t, address)
		o.sees("wait --nodes 3", 0, "")
		o.sees("topics create log --partitions 6 --replication-factor 3", 0, "")
		o.sees("topics elect log 0 --node 3", 0, "prefers node 3")
		o.sees("topics describe log -o json", 0, "\"partition\": 0,\n      \"leader\": 3")
		o.sees("wait", 0, "")
		o.sees("dev stop 3", 0, "")
		if led := await.Value(t, ledAtTheEnd); (len(led) == 0) != first {
			t.Errorf("with HandOverFirst %t, node 3 led partitions of %v when its Serve was told to end", first, led)
		}
		stop()
	}
}
