package manager

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/observer"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

const (
	detourAfterTicks = 2 // without a leader, before other nodes are asked
	detourPauseTicks = 3 // after a load
	detourTimeout    = 2 * time.Second
	detourBytesMax   = 1 << 30
)

// detour reads the metadata through another voter while this node doesn't reach the group's leader.
// The read confirms the freshness of the cache. If the cache is behind, the router gets the other
// voter's state. Replicas are started and stopped only by the cache.
type detour struct {
	m     *manager
	ticks int  // since the leader was last known
	busy  bool // a question is open
	voter int  // chooses whom to ask; it rises with each failure

	state *metadata.State // nil unless it is ahead of the cache
	index uint64          // of state
}

// table returns the newest metadata for the router.
func (d *detour) table(cached metadata.State) *router.Table {
	if d.state != nil && d.index > d.m.cache.index {
		return &router.Table{State: *d.state}
	}
	d.state = nil
	return &router.Table{State: cached}
}

func (d *detour) onTick(ctx actor.Context) {
	if d.m.leader != nil && d.m.freshness.index != 0 {
		d.ticks = 0
		return
	}
	if d.ticks++; d.ticks <= detourAfterTicks || d.busy {
		return
	}
	d.ask(ctx, d.m.cfg.Meta, &consensus.GetStatus{}, func(res any) bool {
		status, _ := res.(*consensus.Status)
		others := slices.DeleteFunc(slices.Clone(status.GetVoters()), func(p *consensus.Peer) bool {
			return p.GetNodeId() == d.m.cfg.NodeID || p.GetAddress() == ""
		})
		if len(others) > 0 {
			d.read(ctx, others[d.voter%len(others)].GetAddress())
		}
		return true
	})
}

// ask gives an answer to use. If there is none, or use returns false, the next voter is chosen.
func (d *detour) ask(ctx actor.Context, to *actor.PID, question proto.Message, use func(res any) bool) {
	d.busy = true
	actors.Ask(ctx, to, question, detourTimeout, func(res any, err error) {
		d.busy = false
		if err != nil || !use(res) {
			d.voter++
		}
	})
}

// read reads the digest linearizably, and loads the state if this node doesn't have it.
func (d *detour) read(ctx actor.Context, address string) {
	group := actor.NewPID(address, actors.RaftName(actors.GroupMeta))
	d.ask(ctx, group, consensus.NewQuery(&metadata.GetDigest{}), func(res any) bool {
		digest, err := consensus.Reply[*metadata.StateDigest](res, nil)
		answer, ok := res.(*consensus.Answer)
		if err != nil || !ok {
			return false
		}
		if f := &d.m.freshness; f.index == 0 {
			f.index, f.digest = max(answer.GetIndex(), 1), digest.GetDigest()
			d.m.confirmFreshness(ctx)
		}
		if d.m.leader == nil && answer.GetIndex() > max(d.index, d.m.cache.index) {
			d.load(ctx, address, &observer.GetState{AtLeast: answer.GetIndex()}, nil)
		}
		return true
	})
}

// load asks a voter's feed for the rest of the state, part by part.
func (d *detour) load(ctx actor.Context, address string, next *observer.GetState, data []byte) {
	d.ask(ctx, actor.NewPID(address, actors.NameMetadataFeed), next, func(res any) bool {
		part, _ := res.(*observer.StatePart)
		if len(part.GetData()) == 0 || part.GetSize() > detourBytesMax || part.GetIndex() < next.GetAtLeast() {
			return false
		}
		if data = append(data, part.GetData()...); uint64(len(data)) < part.GetSize() {
			d.load(ctx, address, &observer.GetState{Index: part.GetIndex(), Offset: uint64(len(data))}, data)
			return true
		}
		export := &metadata.Export{}
		if proto.Unmarshal(data, export) != nil {
			return false
		}
		state, err := metadata.StateFrom(export)
		if err != nil {
			return false
		}
		d.state, d.index = &state, part.GetIndex()
		d.ticks = detourAfterTicks - detourPauseTicks
		ctx.Send(d.m.cfg.Router, d.table(d.m.cache.state))
		return true
	})
}
