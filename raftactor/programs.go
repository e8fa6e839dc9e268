package raftactor

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/vocabulary"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// programs knows which program each replica of an app's state machine runs, so that a leader refuses a command at which
// another replica would halt. Otherwise one new node could stop the group, and keep the old program from ever running it again.
//
// Replicas add the digest of their vocabulary to their votes, so a leader knows those of a majority before its first command.
// They repeat it in each election timeout, with what the others have told them. That is how a stopped replica is remembered:
//
//  1. A, B and C run version 1, and B stops.
//  2. C restarts with version 2, and learns from A what B has told.
//  3. A restarts with version 2, and learns it back from C. Whichever leads refuses the new fields until B is upgraded or removed.
//
// Nothing is stored. If A and C stop together, they forget B, which then halts at a new field. The group goes on, because a
// majority has known it. A replica that has never told anything, as one of release 0.13, is taken to know everything.
type programs struct {
	*groupState
	network *network

	cache    *vocabulary.Cache // nil unless the machine is an app's
	own      uint64            // the digest that this replica has last told
	replicas []*program        // may include former members
}

// program is what this replica knows about that of a member.
type program struct {
	replica, digest uint64
	// vocabulary is nil until this node has it. heardAt is when the member itself has last told the digest, or 0.
	vocabulary *vocabulary.Vocabulary
	heardAt    time.Duration
	// This replica tells the member again at tellAt, or if that has another instance than toldInstance.
	tellAt       time.Duration
	toldInstance uint64
}

func (ps *programs) start(ctx actor.Context, machine consensus.Machine) {
	if applier.RunsApp(ps.cfg.Group, machine) {
		ps.cache = vocabulary.CacheOf(ctx.ActorSystem())
	}
}

// of returns nil for a replica that is no other member.
func (ps *programs) of(replica uint64) *program {
	if replica == ps.cfg.Replica || !ps.config.Member(replica) {
		return nil
	}
	if i := slices.IndexFunc(ps.replicas, func(p *program) bool { return p.replica == replica }); i >= 0 {
		return ps.replicas[i]
	}
	p := &program{replica: replica}
	ps.replicas = slices.DeleteFunc(ps.replicas, func(p *program) bool { return !ps.config.Member(p.replica) })
	ps.replicas = append(ps.replicas, p)
	return p
}

func isAboutElection(m *raftpb.Message) bool {
	switch m.GetType() {
	case raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgVote, raftpb.MsgVoteResp:
		return true
	}
	return false
}

// announce adds the programs to a step, if that is due.
func (ps *programs) announce(step *wire.Step, to uint64) {
	if ps.cache == nil || step.Programs != nil {
		return
	}
	p, now := ps.of(to), ps.env.Boot()
	if p == nil || now < p.tellAt && p.toldInstance == step.ToInstance && !slices.ContainsFunc(step.Messages, isAboutElection) {
		return
	}
	p.tellAt = now + ps.cfg.ElectionTimeoutMin
	p.toldInstance = step.ToInstance
	ps.own = 0
	if own := ps.cache.Own(); own != nil {
		ps.own = own.Digest
	}
	step.Programs = &wire.Programs{Own: ps.own}
	for _, other := range ps.replicas {
		if other.digest != 0 && other != p {
			step.Programs.Others = append(step.Programs.Others, &wire.ReplicaProgram{Replica: other.replica, Digest: other.digest})
		}
	}
}

func (p *program) set(digest uint64) {
	if p.digest != digest {
		p.digest = digest
		p.vocabulary = nil
	}
}

// hear takes what another replica tells. A leader hears all members, so only its word replaces what is known about third ones.
func (ps *programs) hear(ctx actor.Context, from uint64, told *wire.Programs) {
	if ps.cache == nil || told == nil {
		return
	}
	ps.cache.Own() // so that this program is never fetched
	sender := ps.of(from)
	switch {
	case sender == nil:
	case told.GetWanted() != 0:
		if v := ps.find(told.GetWanted()); v != nil {
			ps.send(ctx, from, &wire.Programs{Vocabulary: v.Encoded})
		}
	case len(told.GetVocabulary()) > 0:
		if err := ps.cache.Add(told.GetVocabulary()); err != nil {
			ps.refuse("shape", from, zap.Error(err))
		}
	default:
		sender.set(told.GetOwn())
		sender.heardAt = ps.env.Boot()
		ps.fetch(ctx, sender, from)
		for _, other := range told.GetOthers() {
			p := ps.of(other.GetReplica())
			if p == nil || p == sender {
				continue
			}
			if p.digest == 0 || from == ps.view.Leader {
				p.set(other.GetDigest())
			}
			ps.fetch(ctx, p, from)
		}
	}
}

// find also looks among the members' vocabularies, which the cache may have dropped.
func (ps *programs) find(digest uint64) *vocabulary.Vocabulary {
	for _, p := range ps.replicas {
		if p.digest == digest && p.vocabulary != nil {
			return p.vocabulary
		}
	}
	return ps.cache.Find(digest)
}

// fetch asks a replica for the vocabulary of a program, unless the node has it.
func (ps *programs) fetch(ctx actor.Context, p *program, source uint64) {
	if p.digest == 0 || p.vocabulary != nil {
		return
	}
	p.vocabulary = ps.find(p.digest)
	if p.vocabulary == nil && ps.cache.MayAsk(ps.env.Boot(), ps.cfg.HeartbeatInterval) {
		ps.send(ctx, source, &wire.Programs{Wanted: p.digest})
	}
}

func (ps *programs) send(ctx actor.Context, to uint64, m *wire.Programs) {
	ps.network.sendStep(ctx, to, actors.Default, &wire.Step{Instance: ps.instance, ToInstance: ps.peers.Instance(to), Programs: m})
}

// admit returns the refusal of a command that a member is known not to understand, or nil.
func (ps *programs) admit(ctx actor.Context, command proto.Message) *consensus.Failed {
	for _, p := range ps.replicas {
		if p.digest == 0 || p.digest == ps.own || !ps.config.Member(p.replica) { // as always outside of deployments
			continue
		}
		ps.fetch(ctx, p, p.replica)
		node, isUsed := ps.peer(p.replica).GetNodeId(), ps.budget.usage.Fields.Has
		if p.vocabulary == nil {
			if ps.isAwaited(p) && vocabulary.HasNews(command, isUsed) {
				return consensus.NewFailed(consensus.CodeBusy, fmt.Sprintf("the leader is asking node %d which commands it knows", node), nil)
			}
		} else if lacking := p.vocabulary.Lacks(command, isUsed); lacking != "" {
			return consensus.NewFailed(consensus.CodeInvalid, fmt.Sprintf("the program of node %d doesn't know %s, so the command "+
				"was not applied: deploy a version that knows it on all nodes first", node, lacking), nil)
		}
	}
	return nil
}

// isAwaited reports whether a member will probably send its vocabulary soon.
func (ps *programs) isAwaited(p *program) bool {
	return p.heardAt != 0 && ps.env.Boot()-p.heardAt < 3*ps.cfg.ElectionTimeoutMin
}
