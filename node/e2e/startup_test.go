//go:build long && unix

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

// startGap lies between the starts of two nodes. It is longer than the time limit of a request for a topic.
const startGap = 20 * time.Second

// startedProgram is a program whose nodes are started one by one.
type startedProgram struct {
	// name is a folder in node/examples, or a page that testdata/startup knows.
	name   string
	isPage bool
	// mainIn is the page whose only Go block is the whole program, if there is one. The name is then only a label.
	mainIn string
	flags  []string
	// listens means that the program serves HTTP.
	listens bool
	// shows is what a node prints once it works, unless that is "". With showsOnce, one of the three nodes is enough.
	shows     string
	showsOnce bool
}

var startedPrograms = []startedProgram{
	{name: "readme", isPage: true, shows: "the start-up has ended"},
	{name: "manual", isPage: true, shows: "the start-up has ended"},
	{name: "clicks", shows: ": user ", showsOnce: true},
	{name: "events", flags: []string{"--demo"}, listens: true, shows: " from node "},
	{name: "broker", listens: true},
	{name: "visits", shows: " <nil>"},
	{name: "jobs"},
	{name: "agent", listens: true},
	{name: "bank", listens: true},
	{name: "chat", listens: true},
	{name: "checkout", listens: true},
	{name: "marketplace", listens: true},
	{name: "orders", listens: true},
	{name: "web", listens: true},
	{name: "embedded", mainIn: "docs/cluster/README.md", shows: "stored at offset "},
}

// TestExamplesStartApart runs the start-up code of the manual, and of the examples with a full node, as three processes.
// The programs take turns through all six orders. They mostly wait, so they all run at the same time.
func TestExamplesStartApart(t *testing.T) {
	orders := [][3]int{{2, 1, 0}, {0, 1, 2}, {1, 2, 0}, {2, 0, 1}, {0, 2, 1}, {1, 0, 2}}
	var building sync.Mutex
	var all sync.WaitGroup
	pages := ""
	for i, p := range startedPrograms {
		all.Go(func() {
			t.Run(p.name, func(t *testing.T) {
				path := func() string {
					building.Lock()
					defer building.Unlock()
					if p.mainIn != "" {
						return buildMainIn(t, p.mainIn)
					}
					if !p.isPage {
						return mustBuild(t, "node/examples/"+p.name)
					}
					if pages == "" {
						pages = buildStartup(t)
					}
					return pages
				}()
				c := &startingCluster{cluster: newCluster(t, 3), program: p, path: path, ports: freeport.Ports(t, 3)}
				c.startApart(orders[i%len(orders)])
			})
		})
	}
	all.Wait()
}

// buildMainIn builds the whole program that a page shows.
func buildMainIn(t *testing.T, page string) string {
	program := filepath.Join(t.TempDir(), "main")
	writeFile(t, program+".go", []byte(goBlocksOf(t, page)[0].text))
	if _, err := stdoutOf("go", "build", "-o", program, program+".go"); err != nil {
		t.Fatal(err)
	}
	return program
}

// buildStartup builds testdata/startup with the code of the pages.
func buildStartup(t *testing.T) string {
	root, temp := repositoryRoot(t), t.TempDir()
	overlay := map[string]string{}
	for _, part := range []struct{ frame, page, blockWith string }{
		{"readme.go", "README.md", "topiclog.Topics("},
		{"logs.go", "docs/cluster/logs.md", "logs.Append("},
	} {
		frame, page := filepath.Join(root, "node", "e2e", "testdata", "startup", part.frame), filepath.Join(root, part.page)
		blocks := slices.DeleteFunc(blocksOf(t, page), func(b readmeBlock) bool { return !strings.Contains(b.text, part.blockWith) })
		overlay[frame] = filepath.Join(temp, part.frame)
		writeFile(t, overlay[frame], []byte(fillFrame(t, frame, page, blocks)))
	}
	encoded, err := json.Marshal(map[string]any{"Replace": overlay})
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(temp, "overlay.json"), encoded)
	dir, err := programDir()
	if err == nil {
		_, err = stdoutOf("go", "build", "-overlay", filepath.Join(temp, "overlay.json"), "-o", dir+"/", modulePath+"/node/e2e/testdata/startup")
	}
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "startup")
}

type startingCluster struct {
	*cluster
	program startedProgram
	path    string
	ports   []int
	// shown has, for each node, how many lines with program.shows its earlier processes have printed.
	shown [3]int
}

func (c *startingCluster) startApart(order [3]int) {
	first, second, third := c.members[order[0]], c.members[order[1]], c.members[order[2]]
	c.t.Logf("the order is %d, %d, %d", first.id, second.id, third.id)
	c.run(first)
	c.letRun(first)
	c.run(second)
	c.letRun(first, second)
	c.run(third)
	c.awaitWork()

	for _, m := range c.members {
		m.kill()
	}
	c.run(second)
	c.letRun(second)
	c.run(third)
	c.run(first)
	c.awaitWork()
	c.noPanics()
}

func (c *startingCluster) run(m *member) {
	m.app = true // for the default election timeouts
	dir := filepath.Join(c.dir, fmt.Sprint("node", m.id))
	file := filepath.Join(dir, "node.yaml")
	writeFile(c.t, file, []byte(m.yaml()))
	args := append([]string{"run", "--config", file}, c.program.flags...)
	if c.program.isPage {
		args = []string{c.program.name, dir}
	}
	if c.program.mainIn != "" {
		args = []string{"-config", file}
	}
	if c.program.listens {
		args = append(args, "--listen", fmt.Sprint("127.0.0.1:", c.ports[m.id-1]))
	}
	c.shown[m.id-1] = len(m.log.lines(c.program.shows))
	m.runProgram(c.path, nil, args...)
}

// letRun gives nodes the time to give up on the others.
func (c *startingCluster) letRun(members ...*member) {
	<-time.After(startGap)
	c.expectRunning(members...)
}

func (c *startingCluster) expectRunning(members ...*member) {
	for _, m := range members {
		select {
		case <-m.ended:
			c.t.Fatalf("node %d has exited: %v", m.id, m.process.ProcessState)
		default:
		}
	}
}

func (c *startingCluster) awaitWork() {
	c.until("all nodes work", patience, func(ctx context.Context) error {
		c.expectRunning(c.members...)
		if err := c.checkOutput(); err != nil {
			return err
		}
		for _, m := range c.members {
			if _, err := m.client().Ready(ctx); err != nil {
				return err
			}
			if err := c.checkListener(ctx, m); err != nil {
				return err
			}
		}
		return nil
	})
}

func (c *startingCluster) checkOutput() error {
	if c.program.shows == "" {
		return nil
	}
	silent := slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return len(m.log.lines(c.program.shows)) > c.shown[m.id-1] })
	if len(silent) == 0 || c.program.showsOnce && len(silent) < len(c.members) {
		return nil
	}
	return fmt.Errorf("node %d has not printed %q", silent[0].id, c.program.shows)
}

// checkListener takes any answer but an error of the server. The request makes the broker create a topic.
func (c *startingCluster) checkListener(ctx context.Context, m *member) error {
	if !c.program.listens {
		return nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, fmt.Sprintf("http://127.0.0.1:%d/topics/orders", c.ports[m.id-1]), nil)
	if err != nil {
		return err
	}
	res, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	_ = res.Body.Close()
	if res.StatusCode >= http.StatusInternalServerError {
		return fmt.Errorf("node %d answers %s", m.id, res.Status)
	}
	return nil
}
