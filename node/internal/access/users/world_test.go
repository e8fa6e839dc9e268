//go:build long

package users_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/users"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// An operator creates and revokes users through any node, while nodes crash and the network is partitioned. The first
// users are lines of the token files, which nobody edits. At the end the cluster is restored from one of its backups.
func TestRevocations(t *testing.T) {
	testkit.Run(t, testkit.Scenario{
		For: 25 * time.Second,
		Chaos: testkit.Plan{
			Crash: 4 * time.Second, Partition: 8 * time.Second, Pause: 12 * time.Second,
			Down: testkit.Dist{Min: 500 * time.Millisecond, Tail: 2 * time.Second, Max: 6 * time.Second},
		},
		Workload: testkit.Workload{Backups: 5 * time.Second, Restore: true},
		Vary: func(_ *rand.Rand, s *testkit.Scenario) {
			o := &operator{t: t, tokens: map[int]*access.Tokens{}, startedAt: map[int]time.Duration{}}
			s.Setup = o.setup
			s.OnStart = o.onStart
			s.OnReady = o.onReady
		},
	})
}

const usersInFiles = 4

// account is a user whose token is its name.
type account struct {
	name     string
	isInFile bool
	// created and revoked are nil until the command has returned. isTouched is set once a revocation was sent.
	created, revoked *outcome
	isTouched        bool
}

type outcome struct {
	at      time.Duration
	lagging []uint64
}

type operator struct {
	*testkit.World
	t         *testing.T
	rand      *rand.Rand
	accounts  []*account
	tokens    map[int]*access.Tokens // of each node's present life
	startedAt map[int]time.Duration
	// isRestored is set at the restore, and isSettled once the operator has looked after the restored users.
	isRestored, isSettled bool
	hasBeenUnconfirmed    bool
}

func (o *operator) setup(w *testkit.World) {
	o.World = w
	o.rand = w.Rand("operator")
	for i := range usersInFiles {
		o.accounts = append(o.accounts, &account{name: fmt.Sprint("line-", i), isInFile: true, created: &outcome{}})
	}
	o.act()
	o.watch()
	w.Eventually("every node admits exactly the users", time.Minute, o.checkSettled)
	w.On(testkit.Match{Kind: "restore"}, func(testkit.Event) {
		o.isRestored = true
		w.After(5*time.Second, o.confirm)
		w.Eventually("the restored users are confirmed", 2*time.Minute, o.checkSettled)
	})
}

func (o *operator) onStart(w *testkit.World, n *testkit.Node) {
	file := root
	for i := range usersInFiles {
		file += fmt.Sprintf("read-only line-%d line-%[1]d\n", i)
	}
	o.tokens[n.ID()] = openFile(o.t, file)
	o.tokens[n.ID()].FollowCluster()
	o.startedAt[n.ID()] = w.Now()
}

func (o *operator) onReady(w *testkit.World, n *testkit.Node) {
	_, err := n.Spawn(users.Props(users.Config{
		Meta:      n.System().NewLocalPID(actors.NameMetadata),
		NodeID:    n.NodeID(),
		ClusterID: n.Running().ClusterID(),
		Tokens:    o.tokens[n.ID()],
	}), "users")
	w.Require("the follower starts", err == nil, "%v", err)
}

// act ends before the faults do, so that the nodes can settle.
func (o *operator) act() {
	if o.Now() > 22*time.Second {
		return
	}
	o.After(400*time.Millisecond, o.act)
	if a := o.accounts[o.rand.IntN(len(o.accounts))]; o.rand.IntN(2) == 0 && a.created != nil && a.revoked == nil {
		a.isTouched = true
		o.change(func(r *users.Registry) error { return r.Revoke(a.name, true) }, func(done *outcome) { a.revoked = done })
		return
	}
	a := &account{name: fmt.Sprint("team-", len(o.accounts))}
	o.accounts = append(o.accounts, a)
	create := func(r *users.Registry) error { return r.Create(a.name, secret(a.name, access.ReadOnly)) }
	o.change(create, func(done *outcome) { a.created = done })
}

func (o *operator) confirm() {
	if o.isSettled {
		return
	}
	o.After(time.Second, o.confirm)
	o.change(func(r *users.Registry) error {
		o.Sometimes("a restore leaves users unconfirmed", !r.IsConfirmed())
		for _, a := range o.accounts {
			if a.revoked != nil {
				if err := r.Revoke(a.name, true); err != nil {
					return err
				}
			}
		}
		return r.Confirm(nil)
	}, func(*outcome) { o.isSettled = true })
}

// change does what the admin API does. It doesn't call then if it fails, or if its outcome is unknown.
func (o *operator) change(edit func(*users.Registry) error, then func(*outcome)) {
	n := o.Node(1 + o.rand.IntN(len(o.Nodes())))
	o.read(n, func(state metadata.State) {
		draft, err := users.Read(state, n.Running().ClusterID(), o.tokens[n.ID()].Lines(), time.Time{})
		if err != nil || edit(draft) != nil {
			return
		}
		command, err := draft.Command()
		if err != nil {
			return
		}
		n.Request(actors.NameMetadata, consensus.NewPropose(command), time.Second, func(res any, err error) {
			applied, err := consensus.Reply[*metadata.BatchApplied](res, err)
			if err != nil {
				return
			}
			revision, _ := users.RevisionIn(applied)
			o.After(time.Duration(o.rand.IntN(50))*time.Millisecond, func() {
				o.read(n, func(state metadata.State) {
					lagging, _ := users.Lagging(state, revision)
					o.Sometimes("a change reaches all nodes", len(lagging) == 0)
					o.Sometimes("a change misses a node", len(lagging) > 0)
					then(&outcome{at: o.Now(), lagging: lagging})
				})
			})
		})
	})
}

func (o *operator) read(n *testkit.Node, then func(metadata.State)) {
	if !n.Up() || n.Running() == nil || n.Running().ClusterID() == "" {
		return
	}
	n.Request(actors.NameMetadata, &nodeview.GetState{}, time.Second, func(res any, _ error) {
		if answer, isAnswered := res.(*nodeview.State); isAnswered && n.Up() {
			then(answer.View.(metadata.State))
		}
	})
}

// binds reports whether a node must know a change: it wasn't named as lagging, or has started since.
func (o *operator) binds(done *outcome, n *testkit.Node) bool {
	return done != nil && (!slices.Contains(done.lagging, n.NodeID()) || o.startedAt[n.ID()] > done.at)
}

func (o *operator) watch() {
	o.After(10*time.Millisecond, o.watch)
	for _, n := range o.Nodes() {
		tokens := o.tokens[n.ID()]
		if !n.Up() || tokens == nil {
			continue
		}
		o.hasBeenUnconfirmed = o.hasBeenUnconfirmed || errors.Is(tokens.Doubt(), access.ErrUnconfirmed)
		for _, a := range o.accounts {
			if !o.binds(a.revoked, n) && !o.binds(a.created, n) {
				continue
			}
			_, isAdmitted := tokens.Authenticate(a.name)
			// A backup from before the first change knows nothing of revoked lines.
			isExcused := o.isRestored && a.isInFile && !o.hasBeenUnconfirmed
			o.Require("no node admits a revoked token", !isAdmitted || !o.binds(a.revoked, n) || isExcused,
				"node %d admits %s", n.ID(), a.name)
			isValid := o.binds(a.created, n) && !a.isTouched && !o.isRestored
			o.Require("no valid token fails to authenticate", isAdmitted || !isValid || tokens.Doubt() != nil,
				"node %d refuses %s", n.ID(), a.name)
		}
	}
}

func (o *operator) checkSettled(testkit.View) error {
	if o.isRestored && !o.isSettled {
		return errors.New("the operator hasn't confirmed the users")
	}
	for _, n := range o.Nodes() {
		tokens := o.tokens[n.ID()]
		if err := tokens.Doubt(); err != nil {
			return fmt.Errorf("node %d: %w", n.ID(), err)
		}
		for _, a := range o.accounts {
			_, isAdmitted := tokens.Authenticate(a.name)
			if isAdmitted && a.revoked != nil || !isAdmitted && a.created != nil && !a.isTouched && !o.isRestored {
				return fmt.Errorf("node %d admits %s: %t", n.ID(), a.name, isAdmitted)
			}
		}
	}
	return nil
}
