package survey

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func viewInZones(zones string) *View {
	v := healthyView(2)
	for i, zone := range strings.Split(zones, ",") {
		v.nodes[i].record.Zone, v.nodes[i].record.FeatureLevel = zone, featurelevel.Latest
	}
	return v
}

func TestDependingOnAZoneIsHealthy(t *testing.T) {
	v := viewInZones("a,a,b")
	v.judge()
	if d := v.Diagnosis(""); v.Zones() == nil || d.Verdict != client.VerdictHealthy || len(d.Findings) > 0 {
		t.Errorf("the zones are %v, and the diagnosis is %v", v.Zones(), d)
	}
}

func TestZoneNotes(t *testing.T) {
	type changes []func(*View)
	prefer := func(target leaderrank.Target, zone string) func(*View) {
		return func(v *View) { v.leaderZones[target.Key()] = zone }
	}
	topic := func(tracked bool, replicas ...uint64) func(*View) {
		return func(v *View) {
			v.Topics = []*metadata.TopicView{{
				Topic:      &metadata.Topic{Name: "t", Tracked: tracked, MinIsr: 2},
				Partitions: []*metadata.Partition{{Topic: "t", Leader: 1, Replicas: replicas, Isr: replicas}},
			}}
		}
	}
	racks := func(names ...string) func(*View) {
		return func(v *View) {
			for i, name := range names {
				v.nodes[i].record.Rack = name
			}
		}
	}
	all, onlyTopic := leaderrank.Cluster(), leaderrank.Topic("t")
	for name, c := range map[string]struct {
		zones   string
		changes changes
		want    string // the end of the only note
	}{
		"no zones":           {",,", nil, ""},
		"three zones":        {"a,b,c", changes{topic(true, 1, 2, 3)}, ""},
		"two zones":          {"a,a,b", changes{topic(false, 1, 2, 3)}, "zone a would stop 3 groups (such as the metadata)"},
		"below the minimum":  {"a,a,b", changes{topic(true, 1, 2, 3)}, "and 1 topic partition (such as t/0)"},
		"one replica":        {"a,b,c", changes{topic(false, 1)}, "zone a would stop 1 topic partition (such as t/0)"},
		"a node has no zone": {"a,b,", nil, "the zone of node 3 is unknown"},
		"a preference holds": {"a,b,c", changes{prefer(all, "a")}, ""},
		"a kind overrides":   {"a,b,c", changes{prefer(all, "a"), prefer(leaderrank.Kind("cart"), "b")}, "zone b should lead 2 groups (such as cart/0), but other zones still do"},
		"three racks":        {",,", changes{racks("x", "y", "z"), topic(true, 1, 2, 3)}, ""},
		"two racks":          {",,", changes{racks("x", "x", "y"), topic(true, 1, 2, 3)}, "such as x, has several replicas of 2 groups (such as cart/0) and 1 topic partition (such as t/0)"},
		"no such zone":       {"a,b,c", changes{prefer(all, "x")}, "it has no nodes (zones with nodes: a, b, c)"},
		"no such topic":      {"a,b,c", changes{prefer(onlyTopic, "a")}, "doesn't exist: topic t"},
		"no replica there":   {"a,b,c", changes{topic(false, 1, 2), prefer(onlyTopic, "c")}, "lacks a voting replica of at least one"},
		"the zone drains":    {"a,b,c", changes{prefer(all, "c"), func(v *View) { v.node(3).record.Drain = true }}, "drain or have the weight 0"},
	} {
		v := viewInZones(c.zones)
		v.leaderZones = map[string]string{}
		for _, change := range c.changes {
			change(v)
		}
		v.judge()
		var notes []client.ZoneNote
		if zones := v.Zones(); zones != nil {
			notes = zones.Notes
		}
		if len(notes) != min(1, len(c.want)) || len(notes) == 1 && !strings.HasSuffix(notes[0].Message, c.want) {
			t.Errorf("%s: the notes are %v, want %q", name, notes, c.want)
		}
	}
}
