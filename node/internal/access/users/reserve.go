package users

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
)

// This file keeps one user from filling the disks for all.
//
// The last part of a disk's room for logs is a reserve. Each node knows each user's share of the latest bytes in the whole
// cluster, and holds back a user once the free part of its reserve is smaller than that share.
//
// Say that the reserve is 100 MB. A user who has written 95 % of the latest bytes is held back when 95 MB are left. A quiet
// user goes on, while its own share grows, until about 45 MB are left. A third user can then take half of those.
//
// Shares fade with the bytes of others, and not with time. Otherwise a user who is held back would soon look quiet.
// They are kept only in memory, so after a restart of all nodes the heaviest user gets half of what is left.

const (
	// The reserve is a tenth of a disk, up to maxReserve.
	reserveDivisor, maxReserve = 10, 8 << 30
	// usualReplicas is the replication factor by which a disk's reserve is turned into bytes of the whole cluster.
	usualReplicas = 3
	// A share below leastHeldShare is never held back, which limits a list to 100 users. One below leastShare is forgotten.
	leastHeldShare, leastShare = 0.01, 1e-12
	// A node repeats its list at heldInterval unless that is empty. The others forget it after heldLifetime.
	heldInterval, heldLifetime = time.Second, 5 * time.Second
)

// shares has the part of the latest bytes that each user has written. They add up to at most 1.
type shares map[string]float64

// add counts new bytes. Earlier ones fade to 1/e with each window of bytes.
func (s shares) add(bytes map[string]uint64, window float64) {
	var total uint64
	writers := slices.Sorted(maps.Keys(bytes))
	for _, user := range writers {
		total += bytes[user]
	}
	if total == 0 {
		return
	}
	fresh := -math.Expm1(-float64(total) / window)
	for _, user := range slices.Sorted(maps.Keys(s)) {
		s[user] *= 1 - fresh
		if s[user] < leastShare {
			delete(s, user)
		}
	}
	for _, user := range writers {
		s[user] += fresh * float64(bytes[user]) / float64(total)
	}
}

// above returns the users with more than a share, sorted.
func (s shares) above(share float64) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(user string) bool {
		return s[user] <= max(share, leastHeldShare)
	})
}

// shortestDisk returns the reserve of the disk for logs that has the least of it left, and the part that is left.
// That part is at least 1 unless a disk runs short.
func shortestDisk(disks []*room.Disk) (reserve, left float64) {
	reserve, left = maxReserve, math.Inf(1)
	for _, d := range disks {
		state := d.State()
		own := float64(min(state.Size/reserveDivisor, maxReserve))
		if state.HoldsLogs && own > 0 && float64(state.Room)/own < left {
			reserve = own
			left = float64(state.Room) / own
		}
	}
	return reserve, left
}

// reserveKeeper is the part of a follower that decides whom its node holds back, and remembers whom the others do.
type reserveKeeper struct {
	shares shares
	// uncounted has the bytes of all nodes since the last review.
	uncounted map[string]uint64
	// lists has no empty list.
	lists map[uint64]heldList
}

type heldList struct {
	users []string
	at    time.Duration
}

func newReserveKeeper() reserveKeeper {
	return reserveKeeper{shares: shares{}, uncounted: map[string]uint64{}, lists: map[uint64]heldList{}}
}

func (k *reserveKeeper) setList(node uint64, users []string, now time.Duration) {
	if len(users) == 0 {
		delete(k.lists, node)
	} else {
		k.lists[node] = heldList{users, now}
	}
}

// review returns the users whom this node holds back.
func (k *reserveKeeper) review(disks []*room.Disk, nodes int) []string {
	reserve, left := shortestDisk(disks)
	k.shares.add(k.uncounted, reserve*max(float64(nodes)/usualReplicas, 1))
	clear(k.uncounted)
	if left >= 1 {
		return nil
	}
	return k.shares.above(left)
}

// current forgets the lists that their nodes no longer repeat, and returns the others.
func (k *reserveKeeper) current(now time.Duration) access.HeldBack {
	all := access.HeldBack{}
	for _, node := range slices.Sorted(maps.Keys(k.lists)) {
		if now-k.lists[node].at > heldLifetime {
			delete(k.lists, node)
		} else {
			all[node] = k.lists[node].users
		}
	}
	return all
}

// reviewReserve updates this node's list, and reports whether the other nodes should get it.
func (f *follower) reviewReserve(ctx actor.Context, nodes int) (isDue bool) {
	now, before := f.env.Boot(), f.reserve.lists[f.cfg.NodeID]
	held := f.reserve.review(room.Of(ctx.ActorSystem()), nodes)
	if len(before.users) == 0 && len(held) > 0 && f.heldLog.Add(now, time.Minute) > 0 {
		heaviest := slices.MaxFunc(held, func(a, b string) int { return cmp.Compare(f.reserve.shares[a], f.reserve.shares[b]) })
		f.log.Warn("a disk is nearly full, so the users who have lately written most are held back",
			zap.String("heaviest", heaviest), zap.Int("users", len(held)))
	}
	isDue = !slices.Equal(held, before.users) || len(held) > 0 && now-before.at >= heldInterval
	if isDue {
		f.reserve.setList(f.cfg.NodeID, held, now)
	}
	f.cfg.Tokens.SetHeldBack(f.reserve.current(now))
	return isDue
}
