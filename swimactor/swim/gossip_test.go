package swim

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// An update crosses a quiet cluster within a few network latencies: each member that
// receives it starts a gossip round immediately.
func TestFirstGossipRoundGoesAtOnce(t *testing.T) {
	n := formed(t, 43, DefaultLAN(), 100)
	n.run(30 * time.Second)
	out, err := n.nodes[9].core.UpdateTags(n.now, map[string]string{"zone": "a"})
	if err != nil {
		t.Fatal(err)
	}
	n.nodes[9].apply(out)
	reached := func() int {
		count := 0
		for _, nd := range n.up() {
			if m, _ := nd.core.Member(9); m.Record.Tags["zone"] == "a" {
				count++
			}
		}
		return count
	}
	n.run(n.nodes[9].core.cfg.GossipInterval / 2)
	if got := reached(); got < 80 {
		t.Errorf("%d of 100 members know the news before a second round, want most", got)
	}
	n.until(time.Second, "everybody knows", func() bool { return reached() == 100 })
}

// Gossip rounds are GossipInterval apart, however many updates wait.
func TestGossipRoundsKeepTheirInterval(t *testing.T) {
	n := formed(t, 47, DefaultLAN(), 10)
	n.run(30 * time.Second)
	c := n.nodes[4].core
	var rounds []time.Duration
	for i := range 40 {
		out, err := c.UpdateTags(n.now, map[string]string{"i": string(rune('a' + i))})
		if err != nil {
			t.Fatal(err)
		}
		before := c.gossiper.next
		n.nodes[4].apply(out)
		for range 5 {
			n.run(10 * time.Millisecond)
			if c.gossiper.next != before {
				before = c.gossiper.next
				rounds = append(rounds, c.gossiper.next-c.cfg.GossipInterval)
			}
		}
	}
	if len(rounds) < 5 {
		t.Fatalf("%d rounds in two seconds of news", len(rounds))
	}
	for i, at := range rounds[1:] {
		if gap := at - rounds[i]; gap < c.cfg.GossipInterval {
			t.Errorf("two rounds are %v apart, want %v", gap, c.cfg.GossipInterval)
		}
	}
}

// Gossip about live members ends when acks show that all know them; suspicions are gossiped to the limit.
func TestWhatEverybodyKnowsIsNotSpread(t *testing.T) {
	await.Medium(t)
	const count = 300
	n := newNetwork(t, 53)
	n.cluster(DefaultLAN(), count)
	n.until(5*time.Second, "all know all", n.agree)
	seed := n.nodes[1].core
	if seed.gossiper.queue.len() < count/2 {
		t.Fatalf("the seed has %d records to spread: too few to show anything", seed.gossiper.queue.len())
	}
	n.run((equalAcksMax + 1) * DefaultLAN().ProtocolPeriod)
	for _, nd := range n.up() {
		if left := nd.core.gossiper.queue.len(); left > 0 {
			t.Errorf("node %d still spreads %d records that all acks show to be known", nd.id, left)
		}
	}
	seed.gossiper.queue.put(Update{ID: 7, Generation: 1, State: Dead, Accusers: []uint64{2}})
	seed.gossiper.queue.put(Update{ID: 8, Generation: 1, State: Alive, Replaces: "directory-0008"})
	seed.gossiper.queue.put(Update{ID: 9, Generation: 1, State: Alive})
	for range equalAcksMax {
		seed.syncer.compareDigest(n.now, Peer{ID: 2}, &Ack{Digest: seed.digest})
	}
	if seed.gossiper.queue.len() != 2 || seed.gossiper.queue.byID[9] != nil {
		t.Errorf("%d updates are left, want the death and the replacement", seed.gossiper.queue.len())
	}
}

// Equal digests from before a change don't end the gossip about it: a refutation in a quiet cluster is gossiped to the limit.
func TestEarlierAcksCutNoNewsShort(t *testing.T) {
	s := newSubject(t, DefaultLAN(), 2, 3, 4)
	for range 3 * equalAcksMax {
		s.syncer.compareDigest(s.now, Peer{ID: 2}, &Ack{Digest: s.digest})
	}
	s.gossip(2, aliveUpdate(4, 1, 1))
	for n := range equalAcksMax {
		if s.gossiper.queue.byID[4] == nil {
			t.Fatalf("%d acks that knew the news kept it from being spread", n)
		}
		s.syncer.compareDigest(s.now, Peer{ID: 3}, &Ack{Digest: s.digest})
	}
	if s.gossiper.queue.byID[4] != nil {
		t.Error("what ten acks showed to be known is still spread")
	}
}
