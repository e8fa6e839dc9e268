//go:build long

package e2e

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// The data of the erased keys contains the first text, and the data of all other keys the second.
const erasedMarker, keptMarker = "zq7erased4xk9w", "jv3kept8hm2p"

var (
	// There are several of each, so that the split moves some and leaves some.
	erasedKeys = []string{"ann", "bob", "cleo", "dan"}
	keptKeys   = []string{"an", "anna", "bobby", "eve"}

	// routesOfSorts says which sorts of records each route of the kind shows.
	routesOfSorts = map[string][]string{
		"keys/KEY":               {"state", "transaction"},
		"keys/KEY/items/orders":  {"name", "item"},
		"keys/KEY/history":       {"history"},
		"keys/KEY/published":     {"event"},
		"pending?key=KEY":        {"reminder", "activity", "inbox", "letter"},
		"export":                 {"state", "item", "reminder"},
		"indexes/street/entries": {"index"},
	}
	storedSorts = []string{"state", "index", "unique", "name", "item", "event", "history", "reminder", "activity", "inbox", "letter", "reply", "transaction", "result"}
)

func textOfKey(key string) string {
	if slices.Contains(erasedKeys, key) {
		return key + "-" + erasedMarker
	}
	return key + "-" + keptMarker
}

// TestErase erases keys after a split, while one node is stopped and another no longer has replicas. Each search for
// their data runs before the erasure too, and must find it then.
func TestErase(t *testing.T) {
	t.Parallel()
	c := &customerCluster{cluster: newCluster(t, 4), points: t.TempDir()}
	asked, former, stopped := c.members[0], c.members[1], c.members[2]
	c.api, c.server = asked.client(), fmt.Sprint("127.0.0.1:", asked.admin)
	for _, m := range c.members {
		m.peers = []string{asked.address(), former.address(), stopped.address()}
	}
	c.start(asked, former, stopped)
	all := slices.Concat(erasedKeys, keptKeys)
	for _, key := range all {
		c.register(key)
	}
	for _, m := range c.members[:3] {
		c.spreadToAllFiles(m)
	}
	c.run(0, "kinds split customer")
	c.start(c.members[3])
	c.drain(former)
	c.findEverywhere(all)

	stopped.kill()
	for _, key := range erasedKeys {
		c.run(0, "kinds erase customer "+key)
		c.find([]byte(c.run(0, "runs erase signup "+key)), `welcome "`+key+`-child"`)
	}
	c.checkUnreadable()
	for _, m := range c.members {
		if len(c.filesWithMarker(m)) == 0 {
			t.Errorf("node %d has nothing to wipe", m.id)
		}
	}
	c.awaitWipe("waits for the next wipe", func(s *client.WipeStatus) bool { return !s.OwedSince.IsZero() })
	c.run(cli.ExitUnavailable, "kinds wipe --wait 2m", "by itself: node 3: it can't be reached")
	c.checkFiles(asked, former, c.members[3])

	archive := filepath.Join(stopped.dataDir(), "archive-20260102T030405Z")
	writeFile(t, filepath.Join(archive, "raft.db"), []byte(erasedMarker))
	c.start(stopped)
	c.awaitWipe("node 3: its data directory has an earlier state in "+filepath.Base(archive), func(s *client.WipeStatus) bool {
		return len(s.Nodes) == 1 && s.Nodes[0].NeedsOperator
	})
	c.must(os.RemoveAll(archive))
	c.checkFiles(stopped)

	out := c.run(0, "kinds wipe --wait 2m", "finished on all nodes", "The last expires at about")
	c.checkFiles(c.members...)
	c.checkUnreadable()
	c.checkClean("a new backup", c.backup())
	c.checkAudit(asked)
	c.checkRestoreWarns()
	last, _ := strconv.ParseUint(regexp.MustCompile(`points up to (\d+)`).FindStringSubmatch(out)[1], 10, 64)
	c.checkClean("the new restore points", c.pointsAfter(last))

	for _, m := range c.members { // so that the rewritten files are read
		m.kill()
	}
	c.start(c.members...)
	c.findEverywhere(keptKeys)
	for _, key := range []string{"messages", "transactions", "runs"} {
		if got := c.call("counter", key, "Count", "last", ""); string(got) != strconv.Itoa(len(all)+1) {
			t.Errorf("the counter of %s is %s, want %d", key, got, len(all)+1)
		}
	}
}

// customerCluster is a cluster of runCustomers, which writes a restore point to a directory every ten seconds.
type customerCluster struct {
	*cluster
	api            *client.Client
	server, points string
	started        int // the highest id of a node so far
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *customerCluster) start(members ...*member) {
	c.t.Helper()
	for _, m := range members {
		m.app, c.started = true, max(c.started, m.id)
		writeFile(c.t, m.config, fmt.Appendf(nil, "%s  backup: {to: %q, every: 10s}\n", m.yaml(), c.points))
		m.runProgram(os.Args[0], []string{customersEnvironment + "=1", "RIVVEN_ADMIN_AUDIT_FILE=" + c.auditFile(m)}, "run", "--config", m.config)
	}
	c.run(0, fmt.Sprint("wait --timeout 2m --nodes ", c.started))
}

func (c *customerCluster) try(command string) (out string, code int) {
	var b bytes.Buffer
	cmd := exec.CommandContext(c.t.Context(), os.Args[0], append(strings.Fields(command), "--server", c.server)...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = c.dir, append(os.Environ(), customersEnvironment+"=1"), &b, &b
	_ = cmd.Run() // the exit code says enough
	return b.String(), cmd.ProcessState.ExitCode()
}

// run repeats a command that meets an election, until it has the wanted exit code and output.
func (c *customerCluster) run(want int, command string, texts ...string) (out string) {
	c.t.Helper()
	c.until(command, patience, func(context.Context) error {
		var code int
		out, code = c.try(command)
		if code == want && lacking([]byte(out), texts...) == nil {
			return nil
		}
		if code != cli.ExitUnavailable && code != cli.ExitUnknownOutcome {
			c.t.Fatalf("%s exits with %d, want %d and %q:\n%s", command, code, want, texts, out)
		}
		return errors.New(out)
	})
	return out
}

// awaitWipe waits for a status, which the command must then describe with a text.
func (c *customerCluster) awaitWipe(text string, reached func(*client.WipeStatus) bool) {
	c.t.Helper()
	c.until(text, patience, func(ctx context.Context) error {
		status, err := c.api.WipeStatus(ctx)
		if err == nil && !reached(status) {
			return fmt.Errorf("the status is %+v", status)
		}
		return err
	})
	c.run(0, "kinds wipe --status", text)
}

func (c *customerCluster) call(kind, key, message, id, text string) (reply json.RawMessage) {
	c.t.Helper()
	c.until(message, patience, func(ctx context.Context) (err error) {
		reply, err = c.api.Call(ctx, client.Call{Kind: kind, Key: key, Message: message, RequestID: id, Body: jsonText(text)})
		return err
	})
	return reply
}

func jsonText(text string) json.RawMessage { return strconv.AppendQuote(nil, text) }

func (c *customerCluster) register(key string) {
	text := textOfKey(key)
	c.call("customer", key, "Register", "register", text)
	c.call("customer", key, "Note", "note", text+"-history")
	c.until("a transaction commits", patience, func(ctx context.Context) error {
		_, err := c.api.Transact(ctx, client.Transaction{RequestID: key, Steps: []client.Step{
			{Kind: "counter", Key: "transactions", Message: "Count", Body: jsonText("")},
			{Kind: "customer", Key: key, Message: "Note", Body: jsonText(text + "-transaction")},
		}})
		return err
	})
	c.call("signup", key, "Execute", "execute", text)
	for _, id := range []string{"", "profile-" + key} {
		c.until("a transaction returns the profile", patience, func(ctx context.Context) error {
			return lacking(c.readProfile(ctx, key, id), text)
		})
	}
}

// readProfile returns the answers or the error of a transaction. The counter is its first key, and so remembers the answers.
func (c *customerCluster) readProfile(ctx context.Context, key, id string) []byte {
	answers, err := c.api.Transact(ctx, client.Transaction{RequestID: id, Steps: []client.Step{
		{Kind: "counter", Key: "profiles", Message: "Count", Body: jsonText("")},
		{Kind: "customer", Key: key, Message: "Profile", Body: jsonText("")},
	}})
	return fmt.Appendf(nil, "%s %v", answers, err)
}

func (c *customerCluster) auditFile(m *member) string {
	return filepath.Join(c.dir, fmt.Sprint("audit-", m.id))
}

func (c *customerCluster) checkAudit(m *member) {
	c.get("customer/indexes/street/entries?equal=KEY-index", textOfKey(erasedKeys[0]))
	c.until("the audit file has the lookups", patience, func(context.Context) error {
		audit, err := os.ReadFile(c.auditFile(m))
		if hasMarker(audit) {
			c.t.Errorf("the marker is in the audit file: %q", aroundMarker(audit))
			return nil
		}
		return errors.Join(err, lacking(audit, "/uniques/email/owner?value=", "/entries?equal=", "/pending?key=ann"))
	})
}

func (c *customerCluster) checkRestoreWarns() {
	config := filepath.Join(c.dir, "restored.yaml")
	m := c.members[0]
	writeFile(c.t, config, []byte(strings.ReplaceAll(m.yaml(), m.dataDir(), c.t.TempDir())))
	cmd := exec.CommandContext(c.t.Context(), os.Args[0], "backup", "restore", c.points, "--config", config)
	cmd.Env = append(os.Environ(), customersEnvironment+"=1")
	out, err := cmd.CombinedOutput()
	c.must(errors.Join(err, lacking(out, "erase them again")))
}

// spreadToAllFiles takes checkpoints, and waits until the search finds the marker in each sort of file of a node.
func (c *customerCluster) spreadToAllFiles(m *member) {
	c.until("the journal is written back", patience, func(context.Context) error {
		data, err := os.ReadFile(filepath.Join(m.dataDir(), "raft.db"))
		if !bytes.Contains(data, []byte(erasedMarker)) {
			return errors.Join(errors.New("raft.db lacks the marker"), err)
		}
		return nil
	})
	api := m.client()
	c.until("each sort of file has the marker", patience, func(ctx context.Context) error {
		raft, err := api.Raft(ctx)
		if err != nil {
			return err
		}
		for _, group := range raft.Groups {
			if _, err := api.Group(group).TakeSnapshot(ctx); err != nil {
				return err
			}
		}
		return lacking(fmt.Append(nil, c.filesWithMarker(m)), "raft.db", "raft.journal", ".seg")
	})
}

func (c *customerCluster) drain(m *member) {
	c.run(0, fmt.Sprint("members drain ", m.id))
	c.until("the drained node has no state files", patience, func(context.Context) error {
		if files, _ := filepath.Glob(filepath.Join(m.dataDir(), "snapshots", "state.d", "*.seg")); len(files) > 0 {
			return fmt.Errorf("it has %v", files)
		}
		return nil
	})
	c.run(0, "wait --timeout 2m")
}

func lacking(data []byte, texts ...string) error {
	for _, text := range texts {
		if !bytes.Contains(data, []byte(text)) {
			return fmt.Errorf("%q is missing in %.2000q", text, data)
		}
	}
	return nil
}

func (c *customerCluster) find(data []byte, texts ...string) {
	c.t.Helper()
	if err := lacking(data, texts...); err != nil {
		c.t.Error(err)
	}
}

// hasMarker also finds the marker in base64, at any offset.
func hasMarker(data []byte) bool {
	for skip := range 3 {
		if bytes.Contains(data, base64.StdEncoding.AppendEncode(nil, []byte(erasedMarker[skip:skip+12]))) {
			return true
		}
	}
	return bytes.Contains(data, []byte(erasedMarker))
}

func recordsOf(keys []string, sorts ...string) (texts []string) {
	for _, key := range keys {
		for _, sort := range sorts {
			texts = append(texts, textOfKey(key)+"-"+sort)
		}
	}
	return texts
}

// findEverywhere requires each sort of record of the keys in its routes, in a backup and in the restore points.
func (c *customerCluster) findEverywhere(keys []string) {
	c.t.Helper()
	for _, key := range keys {
		one := []string{key}
		for route, sorts := range routesOfSorts {
			c.find(c.get("customer/"+route, key), recordsOf(one, sorts...)...)
		}
		c.find(c.get("signup/keys/KEY", key), textOfKey(key))
		c.find(c.owner(key), strconv.Quote(key))
		c.until("a repeated transaction has its answers", patience, func(ctx context.Context) error {
			return lacking(c.readProfile(ctx, key, "profile-"+key), textOfKey(key))
		})
		c.find(c.call("customer", key, "Register", "register", textOfKey(key)), recordsOf(one, "reply")...)
		c.find(c.call("signup", key, "Execute", "execute", textOfKey(key)), recordsOf(one, "result")...)
	}
	c.find(c.events(len(keys)), recordsOf(keys, "event")...)
	c.find(c.backup(), recordsOf(keys, storedSorts...)...)
	c.until("a restore point has all records", patience, func(context.Context) error {
		return lacking(c.pointsAfter(0), recordsOf(keys, storedSorts...)...)
	})
}

func (c *customerCluster) checkUnreadable() {
	c.t.Helper()
	check := func(what string, answer []byte) {
		if hasMarker(answer) {
			c.t.Errorf("%s still has the marker: %s", what, answer)
		}
	}
	for _, key := range erasedKeys {
		for _, kind := range []string{"customer/", "counter/", "signup/"} {
			for route := range routesOfSorts {
				check(kind+route, c.get(kind+route, key))
			}
		}
		c.find(c.owner(key), "{}")
		c.until("a repeated request is told of the erasure", patience, func(ctx context.Context) error {
			reply, err := c.api.Call(ctx, client.Call{Kind: "customer", Key: key, Message: "Register", RequestID: "register", Body: jsonText(textOfKey(key))})
			check("a repeated request", fmt.Append(reply, err))
			return lacking(fmt.Append(nil, err), "erased")
		})
		c.until("a repeated transaction is told of the erasure", patience, func(ctx context.Context) error {
			answer := c.readProfile(ctx, key, "profile-"+key)
			if check("a repeated transaction", answer); hasMarker(answer) {
				return nil
			}
			return lacking(answer, "was erased")
		})
		out, _ := c.try("runs show signup " + key)
		check("the run", []byte(out))
	}
	check("the stream of events", c.events(len(keptKeys))) // the erased events would come first
}

// checkClean requires the data of the other keys, so that a search in nothing doesn't pass.
func (c *customerCluster) checkClean(what string, data []byte) {
	c.t.Helper()
	c.find(data, recordsOf(keptKeys, storedSorts...)...)
	if hasMarker(data) {
		c.t.Errorf("the marker is in %s: %q", what, aroundMarker(data))
	}
}

func aroundMarker(data []byte) []byte {
	at := bytes.Index(data, []byte(erasedMarker))
	return data[max(at-100, 0):min(at+60, len(data))]
}

func (c *customerCluster) checkFiles(members ...*member) {
	c.t.Helper()
	for _, m := range members {
		for _, path := range c.filesWithMarker(m) {
			data, _ := os.ReadFile(path)
			c.t.Errorf("the marker is in %s: %q", path, aroundMarker(data))
		}
	}
}

func (c *customerCluster) get(route, key string) (body []byte) {
	c.t.Helper()
	c.until(route, patience, func(context.Context) error {
		res, err := http.Get("http://" + c.server + "/v1/kinds/" + strings.ReplaceAll(route, "KEY", key))
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if body, err = io.ReadAll(res.Body); res.StatusCode >= 500 {
			return errors.New(string(body))
		}
		return err
	})
	return body
}

func (c *customerCluster) owner(key string) []byte {
	return c.get("customer/uniques/email/owner?value=KEY-unique", textOfKey(key))
}

// events returns the oldest events of the kind.
func (c *customerCluster) events(count int) (messages []byte) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	for e, err := range c.api.KindEvents(ctx, "customer", client.KindEventOptions{}) {
		c.must(err)
		messages = append(messages, e.Message...)
		if count--; count == 0 {
			break
		}
	}
	return messages
}

// unpacked returns the content of a file, decompressed if it is compressed.
func unpacked(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil || !bytes.HasPrefix(data, []byte("\x28\xb5\x2f\xfd")) {
		return data, err
	}
	plain, err := packing.Keys(nil).Reader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(plain)
}

func (c *cluster) filesWithMarker(m *member) (paths []string) {
	c.must(filepath.WalkDir(m.dataDir(), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			var data []byte
			if data, err = unpacked(path); hasMarker(data) {
				paths = append(paths, path)
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // the node runs
			return nil
		}
		return err
	}))
	return paths
}

func (c *customerCluster) backup() []byte {
	c.run(0, "backup save saved.backup --compress")
	path := filepath.Join(c.dir, "saved.backup")
	data, err := unpacked(path)
	c.must(errors.Join(err, os.Remove(path)))
	return data
}

// pointsAfter returns the content of all objects that the later restore points need, including the parts that they skip.
func (c *customerCluster) pointsAfter(ticket uint64) (data []byte) {
	ctx, destination, seen := c.t.Context(), bucket.Directory(c.points), map[string]bool{}
	all, err := points.List(ctx, destination)
	c.must(err)
	for _, p := range slices.DeleteFunc(all, func(p points.Point) bool { return p.Ticket <= ticket }) {
		point, err := points.Open(ctx, destination, p)
		c.must(err)
		for _, chain := range point.Chains {
			for _, extent := range slices.Concat(chain.Snapshot.Extents, chain.Log) {
				if !seen[extent.Object] {
					object, err := unpacked(filepath.Join(c.points, p.Series, "data", extent.Object))
					c.must(err)
					data, seen[extent.Object] = append(data, object...), true
				}
			}
		}
	}
	return data
}
