package coordinator

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// The keeper's time passes more slowly than its clock by one part in driftParts, so that a holder
	// whose clock is slower by up to 2 % still gives up first.
	driftParts = 50
	// minPatience is the shortest silence after which the time of a lease is logged.
	minPatience = 250 * time.Millisecond
	// alarmStep lets leases that are due at about the same time share an entry.
	alarmStep     = 10 * time.Millisecond
	keeperTimeout = 5 * time.Second
	restartDelay  = 100 * time.Millisecond
	// maxKeepAlives is the number of leases in the batches that wait in a keeper.
	maxKeepAlives = 2 * metadata.MaxLeases
)

// keeper counts the time of all leases. It runs on the leader of the metadata, but doesn't rely on
// that: the keeper is who the metadata names. Commands of any other are refused, and a keep-alive is
// confirmed only after a linearizable read has found this keeper's id. So each later keeper begins
// to count after the keep-alive was sent.
type keeper struct {
	*coordinator
	rand  *rand.Rand
	log   *zap.Logger
	alarm actors.Alarm

	// When this node saw the last keeper start, and the first change of leader after that, or 0.
	lastStart, lastEnd time.Duration
	tenure
}

// tenure is what a keeper forgets when it stops. After a command has failed it starts again with
// another id, which fences that command if its outcome is unknown.
type tenure struct {
	number   uint64        // answers and timers of other tenures are ignored
	idle     bool          // it leads, and waits for the first lease
	id       uint64        // 0 until its start is proposed
	patience time.Duration // with the leases that it takes over
	table    *timetable    // nil until the metadata names it

	proposing bool
	unchecked []keepAlive // wait for the next read
	checking  []keepAlive // wait for the read in flight
	held      []keepAlive // wait for the next command to be committed
	waiting   int         // leases in all three
}

type keepAlive struct {
	from   *actor.PID
	leases []uint64
}

type keeperDue struct{}

func (k *keeper) now() time.Duration {
	boot := k.env.Boot()
	return boot - boot/driftParts
}

func (k *keeper) onLeader(ctx actor.Context) {
	if k.lastEnd == 0 {
		k.lastEnd = k.env.Boot()
	}
	k.restart(ctx)
}

func (k *keeper) onGap(ctx actor.Context) {
	k.lastStart, k.lastEnd = k.env.Boot(), 0
	k.restart(ctx)
}

func (k *keeper) resign(ctx actor.Context) {
	for _, r := range slices.Concat(k.unchecked, k.checking, k.held) {
		k.refuse(ctx, r)
	}
	k.alarm.Stop()
	k.tenure = tenure{number: k.number + 1}
}

func (k *keeper) refuse(ctx actor.Context, r keepAlive) {
	k.waiting -= len(r.leases)
	ctx.Send(r.from, consensus.NewFailed(consensus.CodeNotLeader, "this node doesn't keep the leases", k.leader))
}

// request asks the metadata group once, and starts the keeper again after a failure.
func request[T proto.Message](ctx actor.Context, k *keeper, message any, then func(T)) {
	number := k.number
	k.ask(ctx, k.cfg.Meta, message, keeperTimeout, func(res any, err error) {
		if k.number != number {
			return
		}
		result, err := consensus.Reply[T](res, err)
		if err == nil {
			then(result)
			return
		}
		k.log.Debug("the keeper of the leases starts again", zap.Error(err))
		k.restartLater(ctx)
	})
}

func (k *keeper) restartLater(ctx actor.Context) {
	k.resign(ctx)
	number := k.number
	k.after(ctx, restartDelay, func() {
		if k.number == number {
			k.restart(ctx)
		}
	})
}

// restart takes the leases over if this node leads. While there are none, it logs nothing.
func (k *keeper) restart(ctx actor.Context) {
	k.resign(ctx)
	if !k.leads() {
		return
	}
	request(ctx, k, consensus.NewQuery(&metadata.GetCoordination{}), func(info *metadata.CoordinationInfo) {
		k.patience = metadata.MaxLeaseTTL
		if info.GetLeases() > 0 && info.GetRecord().GetKeeper() != 0 {
			k.patience = k.patienceAfterChange()
		}
		// The answer may be older than the last event.
		if k.idle = info.GetLeases() == 0 && k.state.LeaseCount() == 0; !k.idle {
			k.takeOver(ctx)
		}
	})
}

// patienceAfterChange is half of the time that the last keeper had. If leaders change more often than
// leases become silent, none would otherwise log a time, and dead leases would never end.
func (k *keeper) patienceAfterChange() time.Duration {
	end := k.lastEnd
	if end == 0 {
		end = k.env.Boot()
	}
	return max((end-k.lastStart)/2, minPatience)
}

func (k *keeper) takeOver(ctx actor.Context) {
	k.idle, k.id = false, k.rand.Uint64()|1
	start := &metadata.Batch{Commands: []*anypb.Any{
		consensus.Pack(metadata.NewEpoch(k.cfg.ClusterID, k.env.Now())),
		consensus.Pack(&metadata.StartKeeper{Keeper: k.id}),
	}}
	request(ctx, k, consensus.NewPropose(start), func(*consensus.Proposed) {}) // its event starts the keeper
}

func (k *keeper) onApplied(ctx actor.Context, before metadata.State, changes metadata.Changes) {
	named := k.state.Coordination().GetKeeper()
	switch {
	case k.table != nil && named != k.id:
		k.restartLater(ctx)
	case k.table != nil:
		for _, id := range changes.Ended {
			k.table.remove(id)
		}
		for _, id := range changes.Started {
			if record := k.state.Lease(id); record != nil {
				k.table.add(record, k.now(), metadata.MaxLeaseTTL)
				k.advance(ctx)
			}
		}
	case k.id != 0 && named == k.id:
		k.table = newTimetable()
		now := k.now()
		for record := range k.state.Leases() {
			k.table.add(record, now, k.patience)
		}
		k.advance(ctx)
		k.check(ctx)
	case k.idle && k.state.LeaseCount() > 0:
		k.takeOver(ctx)
	}
	if named != before.Coordination().GetKeeper() {
		k.lastStart, k.lastEnd = k.env.Boot(), 0
	}
}

func (k *keeper) onAlarm(ctx actor.Context) {
	k.alarm.Stop()
	if k.table != nil {
		k.advance(ctx)
	}
}

// advance sets the alarm, and proposes what is due. One command is in flight at a time.
func (k *keeper) advance(ctx actor.Context) {
	now := k.now()
	if next, ok := k.table.advance(now); ok {
		at := next + next/(driftParts-1)
		k.alarm.Set(ctx, at.Truncate(alarmStep)+alarmStep, &keeperDue{})
	}
	if k.proposing {
		return
	}
	command := k.table.decide(now)
	if command == nil {
		return
	}
	command.Keeper, k.proposing = k.id, true
	request(ctx, k, consensus.NewPropose(command), func(*consensus.Proposed) {
		k.proposing = false
		k.table.committed(command)
		k.metrics.expired.Add(uint64(len(command.Expired)))
		k.metrics.logged.Add(uint64(len(command.Times)))
		k.unchecked, k.held = append(k.held, k.unchecked...), nil
		k.check(ctx)
		k.advance(ctx)
	})
}

func (k *keeper) onKeepAlive(ctx actor.Context, m *KeepAlive) {
	r := keepAlive{ctx.Sender(), m.GetLeases()}
	switch n := len(r.leases); {
	case r.from == nil:
	case n == 0 || n > coordapi.MaxKeepAlives:
		ctx.Respond(consensus.NewFailed(consensus.CodeInvalid, "the keep-alive has no lease, or too many", nil))
	case !k.leads():
		ctx.Respond(consensus.NewFailed(consensus.CodeNotLeader, "", k.leader))
	case k.waiting+n > maxKeepAlives:
		k.metrics.busy.Add(1)
		ctx.Respond(consensus.NewFailed(consensus.CodeBusy, "", nil))
	default:
		k.waiting += n
		k.unchecked = append(k.unchecked, r)
		k.check(ctx)
	}
}

// check begins one read for all keep-alives that have arrived. An idle keeper reads, too: it can
// say that a lease has ended.
func (k *keeper) check(ctx actor.Context) {
	if len(k.checking) > 0 || len(k.unchecked) == 0 || k.table == nil && k.id != 0 {
		return
	}
	k.checking, k.unchecked = k.unchecked, nil
	query := &metadata.CheckLeases{}
	for _, r := range k.checking {
		query.Ids = append(query.Ids, r.leases...)
	}
	number := k.number
	k.ask(ctx, k.cfg.Meta, consensus.NewQuery(query), keeperTimeout, func(res any, err error) {
		if k.number != number {
			return
		}
		checked, err := consensus.Reply[*metadata.LeasesChecked](res, err)
		ttlMs, batches := checked.GetTtlMs(), k.checking
		k.checking = nil
		for _, r := range batches {
			if err != nil {
				k.refuse(ctx, r)
				continue
			}
			own := ttlMs[:len(r.leases)]
			if ttlMs = ttlMs[len(own):]; k.table != nil && checked.GetKeeper() == k.id || slices.Max(own) == 0 {
				k.confirm(ctx, r, own)
			} else {
				k.refuse(ctx, r)
			}
		}
		k.check(ctx)
		if k.table != nil {
			k.advance(ctx)
		}
	})
}

// confirm extends the leases that existed at the read, and answers unless the log is needed first.
func (k *keeper) confirm(ctx actor.Context, r keepAlive, ttlMs []uint32) {
	now, certain, alive := k.now(), true, 0
	for i, id := range r.leases {
		if ttlMs[i] == 0 {
			continue
		}
		l := k.table.leases[id]
		switch {
		case l != nil:
			certain = k.table.extend(l, now) && certain
		case id <= k.state.Coordination().GetLast(): // it has ended since the read
			ttlMs[i] = 0
			continue
		}
		alive++ // without l, the event of its grant is still to come and its time begins then
	}
	if !certain {
		k.held = append(k.held, r)
		return
	}
	k.waiting -= len(r.leases)
	k.metrics.keepAlives.Add(uint64(alive))
	ctx.Send(r.from, &KeptAlive{TtlMs: ttlMs})
}
