//go:build long

package topiclog_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/testkit"
)

var wideLinks = flag.Bool("links.wide", false, "let TestFullLinks also fill links of 1,000 Mbit/s, which takes gigabytes")

func (l fullLink) test(t *testing.T, name string, script func(*fullLink)) {
	t.Run(fmt.Sprintf("%s-%dMbit-%v", name, l.mbit, l.roundTrip), func(t *testing.T) {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			l.run(c, func(string) *workloads.Callers { return &workloads.Callers{} }, script)
		})
	})
}

// TestFullLinks runs the rows of workloads_links_test.go at the corners of the range of links.
func TestFullLinks(t *testing.T) {
	await.Long(t)
	links := []fullLink{{mbit: 20, lasts: 10 * time.Second}}
	if *wideLinks {
		links = append(links, fullLink{mbit: 1000, lasts: 2500 * time.Millisecond})
	}
	for _, l := range links {
		for _, l.roundTrip = range []time.Duration{time.Millisecond, 80 * time.Millisecond} {
			l.test(t, "quiet", (*fullLink).quietTopicStaysQuick)
			l.test(t, "replica", (*fullLink).newReplicaCatchesUp)
			l.test(t, "lone", (*fullLink).loneProducer)
			l.test(t, "overload", func(l *fullLink) { l.overload(l.Node(2)) })
			l.test(t, "reader", (*fullLink).readerKeepsUp)
		}
	}
}

func TestFollowerThatHoldsUpAFullLinkLeaves(t *testing.T) {
	for _, fault := range []struct {
		name   string
		within time.Duration
		begin  func(*fullLink)
	}{
		{"hung-disk", 5 * time.Second, func(l *fullLink) { l.Node(3).AppDisk().SetModel(testkit.AppDiskModel{Stalled: true}) }},
		{"silent", 5 * time.Second, func(l *fullLink) { l.lose(l.Node(3), func(*logpb.Frame) bool { return true }) }},
		{"slow", 15 * time.Second, func(l *fullLink) { l.Net().Narrow(3, 12e6/8) }},
	} {
		fullLink{mbit: 100, roundTrip: 2 * time.Millisecond}.test(t, fault.name, func(l *fullLink) {
			l.createOnFirst("imports", 4, 3)
			l.flood(l.Node(1), 4)
			l.sleep(2 * time.Second)
			began := l.Now()
			l.now(func() { fault.begin(l) })
			l.await("only node 3 leaves", fault.within, func() bool {
				for p := range l.View().Table().PartitionsOf("imports") {
					if len(p.Isr) != 2 || slices.Contains(p.Isr, 3) {
						return false
					}
				}
				return true
			})
			t.Logf("%s: it has left after %v", fault.name, l.Now()-began)
			l.now(func() { l.Node(3).AppDisk().SetModel(testkit.AppDiskModel{}) })
		})
	}
}
