package checkup

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/node/internal/health/slowness"
	"github.com/hupe1980/rivven-cluster/remote"
)

const sampleTimeout = time.Minute

// sampler turns the counters of the process, the log store, the logs of topics, the router and the remote into samples.
type sampler struct {
	at    time.Duration // of the last sample
	used  time.Duration
	calls uint64             // that the router has reported since the last sample
	peers map[string]traffic // by address
}

// traffic contains the remote's counters for one peer.
type traffic struct{ sent, lost, bytes, streamed, requests uint64 }

// take measures what has happened since its last call. A part that doesn't answer counts as idle.
func (s *sampler) take(ctx actor.Context, lateness time.Duration, then func(slowness.Sample)) {
	now, used := actors.EnvOf(ctx).Boot(), processorTime(actors.EnvOf(ctx))
	// A starved node's rounds are longer, which mustn't excuse it as busier than it used to be.
	rounds := float64(max(now-s.at, roundTime/2)) / float64(roundTime)
	sample := slowness.Sample{Lateness: lateness, Used: time.Duration(float64(max(used-s.used, 0)) / rounds), Calls: s.calls}
	s.at, s.used, s.calls = now, used, 0
	if counter, ok := actors.EnvOf(ctx).(interface{ Processors() int }); ok {
		sample.Processors = counter.Processors()
	}
	logs := vitals.LogDisksOf(ctx.ActorSystem()).Take(now)
	sample.Logs = slowness.DiskSample{Syncs: logs.Syncs, SyncTime: logs.SyncTime(), Busy: logs.Busy(), Written: logs.Bytes}
	// A sample doesn't wait for the router, whose mailbox may be long.
	actors.Ask(ctx, ctx.ActorSystem().NewLocalPID(actors.NameRouter), &vitals.TakeCalls{}, sampleTimeout, func(res any, _ error) {
		calls, _ := res.(vitals.Calls)
		s.calls += uint64(calls)
	})
	actors.Ask(ctx, ctx.ActorSystem().NewLocalPID(actors.NameStore), &vitals.TakeDisk{}, sampleTimeout, func(res any, _ error) {
		if disk, ok := res.(*vitals.Disk); ok {
			sample.Syncs, sample.SyncTime, sample.DiskBusy, sample.Written = disk.Syncs, disk.SyncTime(), disk.Busy(), disk.Bytes
		}
		actors.Ask(ctx, ctx.ActorSystem().NewLocalPID(actors.NameRemote), &remote.GetStatus{}, sampleTimeout, func(res any, _ error) {
			if status, ok := res.(*remote.Status); ok {
				s.addLinks(&sample, status.Peers)
			}
			then(sample)
		})
	})
}

// processorTime returns what a real process has used, or what the turns of a simulated one have spent.
func processorTime(env actors.Env) (used time.Duration) {
	switch clock := env.(type) {
	case interface{ ProcessorTime() (time.Duration, bool) }:
		used, _ = clock.ProcessorTime()
	case interface{ Spent() time.Duration }:
		used = clock.Spent()
	}
	return used
}

func (s *sampler) addLinks(sample *slowness.Sample, peers []remote.PeerStatus) {
	// The transport takes back losses of packets that arrive after all, so a counter may fall.
	increase := func(from, to uint64) uint64 { return to - min(from, to) }
	before := s.peers
	s.peers = make(map[string]traffic, len(peers))
	for i := range peers {
		p := &peers[i]
		if p.Info == nil {
			continue
		}
		was, is := before[p.Address], trafficOf(p)
		s.peers[p.Address] = is
		link := slowness.Link{Peer: p.Info.NodeID, Sent: increase(was.sent, is.sent), Lost: increase(was.lost, is.lost), Bytes: increase(was.bytes, is.bytes)}
		if is.streamed > was.streamed { // otherwise the round trip is an old one
			link.RoundTrip = p.RTT
		}
		sample.Links = append(sample.Links, link)
		sample.Messages += increase(was.requests, is.requests)
	}
}

func trafficOf(p *remote.PeerStatus) traffic {
	t := traffic{sent: p.PacketsSent, lost: p.PacketsLost, requests: p.Classes[actors.Default].ReceivedMessages}
	for class, c := range p.Classes {
		t.bytes += c.SentBytes + c.ReceivedBytes
		if actors.Class(class) != actors.Datagram {
			t.streamed += c.SentMessages
		}
	}
	return t
}
