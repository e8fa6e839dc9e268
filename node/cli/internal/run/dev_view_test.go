//go:build long

package run

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// devStatus is the status of a cluster on loopback with a demo topic.
func devStatus(nodes, partitions int) *client.Status {
	s := &client.Status{ClusterID: strings.Repeat("c0ffee00", 4), Leader: 1, Term: 12}
	for i := range nodes {
		s.Nodes = append(s.Nodes, client.Node{
			ID: uint64(i) + 1, Name: fmt.Sprintf("node%d", i+1), State: client.StateSuspect, RaftRole: client.RoleFollower, AppliedIndex: 123_456,
			Address: fmt.Sprintf("127.0.0.1:5432%d", i), GossipAddress: fmt.Sprintf("127.0.0.1:5532%d", i),
		})
	}
	topic := client.TopicStatus{Name: "demo"}
	for i := range partitions {
		topic.Partitions = append(topic.Partitions, client.Partition{Partition: uint32(i), Leader: 1, LeaderEpoch: 1, Replicas: []uint64{1, 2, 3}, ISR: []uint64{1, 2}})
	}
	s.Topics = append(s.Topics, topic)
	s.TopicHealth = []client.TopicHealth{{Name: topic.Name}}
	return s
}

// devTable writes to a screen of the given size.
type devTable struct {
	*liveTable
	out           bytes.Buffer
	width, height int
}

func newDevTable(width, height int) *devTable {
	c := &cluster{options: devOptions{nodes: 3, dataDir: "rivven-data"}, admin: map[uint64]string{}}
	c.nodes = []*devNode{{}}
	c.nodes[0].config.Admin.TokenFile = "tokens" // so the console's link has no local secret on any system
	for i := range 9 {
		c.admin[uint64(i)+1] = fmt.Sprintf("127.0.0.1:%d", 9094+i)
	}
	t := &devTable{width: width, height: height}
	t.liveTable = newLiveTable(&t.out, func() (int, int, error) { return t.width, t.height, nil }, func(v clusterView, width int) (string, string) {
		return c.render(program{Program: &command.Program{Color: true}}, v, width)
	})
	return t
}

// lines returns the last output without colors.
func (t *devTable) lines() []string {
	text := t.out.String()
	text = text[strings.LastIndex(text, cursorHome)+len(cursorHome):]
	text = strings.TrimSuffix(text, clearScreenRest)
	var out []string
	for line := range strings.SplitSeq(text, "\n") {
		var plain strings.Builder
		for rest := strings.TrimSuffix(line, clearLineRest); rest != ""; {
			if n := colorSequence(rest); n > 0 {
				rest = rest[n:]
				continue
			}
			plain.WriteByte(rest[0])
			rest = rest[1:]
		}
		out = append(out, plain.String())
	}
	return out
}

func TestLiveTableFitsTheTerminal(t *testing.T) {
	for _, size := range [][2]int{{80, 24}, {120, 40}, {40, 10}, {200, 60}, {10, 2}, {1, 1}} {
		for _, view := range []clusterView{
			{status: devStatus(3, 6)}, {status: devStatus(9, 100)}, {err: errors.New(strings.Repeat("nobody answers, ", 20))},
		} {
			table := newDevTable(size[0], size[1])
			if err := table.draw(view); err != nil {
				t.Fatal(err)
			}
			lines := table.lines()
			if len(lines) > size[1] {
				t.Errorf("%v: %d lines", size, len(lines))
			}
			for _, line := range lines {
				if n := visibleWidth(line); n > size[0] {
					t.Errorf("%v: a line has %d columns: %s", size, n, line)
				}
			}
			if size[0] >= 40 && !strings.HasPrefix(lines[len(lines)-1], "console: http://127.0.0.1:9094  stop: ") {
				t.Errorf("%v: the last line is %q", size, lines[len(lines)-1])
			}
		}
	}
}

// 80 columns are enough for everything a user needs: the leader, and the admin address of each node.
func TestLiveTableAt80Columns(t *testing.T) {
	table := newDevTable(80, 24)
	if err := table.draw(clusterView{status: devStatus(3, 6)}); err != nil {
		t.Fatal(err)
	}
	want := `cluster c0ffee00c0ffee00c0ffee00c0ffee00, leader 1, term 12

ID  NAME   STATE    ROLE      APPLIED  ADDRESS          ADMIN
1   node1  suspect  follower  123456   127.0.0.1:54320  127.0.0.1:9094
2   node2  suspect  follower  123456   127.0.0.1:54321  127.0.0.1:9095
3   node3  suspect  follower  123456   127.0.0.1:54322  127.0.0.1:9096

TOPIC  PARTITION  LEADER  EPOCH  REPLICAS  ISR
demo   0          1       1      1,2,3     1,2
demo   1          1       1      1,2,3     1,2
demo   2          1       1      1,2,3     1,2
demo   3          1       1      1,2,3     1,2
demo   4          1       1      1,2,3     1,2
demo   5          1       1      1,2,3     1,2

console: http://127.0.0.1:9094  stop: Ctrl-C  state: rivven-data`
	if got := strings.Join(table.lines(), "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestLiveTableIsDrawnAgainWhenTheTerminalIsResized(t *testing.T) {
	table := newDevTable(80, 24)
	draw := func() int {
		t.Helper()
		before := table.out.Len()
		if err := table.draw(clusterView{status: devStatus(3, 6)}); err != nil {
			t.Fatal(err)
		}
		return table.out.Len() - before
	}
	if draw() == 0 || draw() != 0 {
		t.Error("the same table is drawn twice")
	}
	if strings.Contains(strings.Join(table.lines(), "\n"), "GOSSIP") {
		t.Error("80 columns have no room for the gossip address")
	}
	table.width, table.height = 120, 40
	if draw() == 0 || !strings.Contains(strings.Join(table.lines(), "\n"), "GOSSIP") {
		t.Error("a wider terminal shows no more")
	}
	table.close()
	table.close()
	out := table.out.String()
	if strings.Count(out, enterAlternateScreen) != 1 || strings.Count(out, leaveAlternateScreen) != 1 || !strings.HasPrefix(out, enterAlternateScreen) {
		t.Errorf("the alternate screen is not entered once and left once: %q", out)
	}
}

func TestChangeLogIgnoresIndexesThatRise(t *testing.T) {
	var out bytes.Buffer
	log := &changeLog{out: &out, render: func(v clusterView) string { return fmt.Sprintln(v.status.Nodes[0].AppliedIndex, v.status.Leader) }}
	for _, s := range []struct{ applied, leader uint64 }{{1, 1}, {2, 1}, {3, 2}} {
		if err := log.draw(clusterView{status: &client.Status{Leader: s.leader, Nodes: []client.Node{{AppliedIndex: s.applied}}}}); err != nil {
			t.Fatal(err)
		}
	}
	if out.String() != "1 1\n\n3 2\n" {
		t.Errorf("%q", out.String())
	}
}
