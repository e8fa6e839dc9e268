package topicelections

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

var update = flag.Bool("update", false, "write the controller's decisions into the transcripts in testdata")

// TestTranscripts runs the planner and the metadata's rules through the stories in testdata. A story has paragraphs. Each
// lists what happens, in the commands of [story.do]. After "----" follow the controller's steps, and the partition as it
// is then. The controller plans at the end of a paragraph, and during a wait.
func TestTranscripts(t *testing.T) {
	files, _ := filepath.Glob(filepath.Join("testdata", "*.txt"))
	if len(files) == 0 {
		t.Fatal("there are no transcripts")
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			s, line := &story{t: t}, 1
			paragraphs := strings.Split(strings.TrimSpace(strings.ReplaceAll(string(text), "\r", "")), "\n\n")
			for i, want := range paragraphs {
				commands, _, _ := strings.Cut(want, "\n----")
				if paragraphs[i] = commands + "\n----\n" + s.tell(commands); paragraphs[i] != want && !*update {
					t.Fatalf("%s:%d: got\n%s\n\nwant\n%s", file, line, paragraphs[i], want)
				}
				line += strings.Count(want, "\n") + 2
			}
			if *update {
				s.must(os.WriteFile(file, []byte(strings.Join(paragraphs, "\n\n")+"\n"), 0o600))
			}
		})
	}
}

func (s *story) tell(commands string) string {
	s.out = nil
	for line := range strings.Lines(commands) {
		if words := strings.Fields(line); words[0] != "#" {
			s.do(words[0], words[1:])
		}
	}
	s.settle()
	for _, w := range s.planner.Waiting() {
		s.out = append(s.out, fmt.Sprintf("%v lacks %d bytes: %s", w.Added, w.Missing, w.Reason))
	}
	return strings.Join(append(s.out, "=> "+showPartition(s.partition())), "\n")
}

func showStep(step *metadata.PartitionStep) string {
	text := strings.ToLower(step.Type.String())
	if step.NodeId != 0 {
		text += fmt.Sprint(" ", step.NodeId)
	}
	switch {
	case step.Reason != "":
		text += fmt.Sprintf(" to %v: %s", step.Nodes, step.Reason)
	case len(step.Nodes) > 0:
		text += fmt.Sprint(" without ", step.Nodes)
	}
	return text
}

func showPartition(p *metadata.Partition) string {
	text := "offline"
	if p.Leader != 0 {
		text = fmt.Sprint("leader ", p.Leader)
	}
	add := func(name string, nodes []uint64) {
		if len(nodes) > 0 {
			text += fmt.Sprintf(", %s %v", name, nodes)
		}
	}
	add("replicas", p.Replicas)
	add("in sync", p.Isr)
	add("unconfirmed", p.Unconfirmed)
	add("moving to", p.Move.GetTarget())
	add("roll call awaits", p.Move.GetRollCall().Unanswered())
	add("dropped", p.Dropping)
	return text
}
