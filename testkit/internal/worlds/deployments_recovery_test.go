package worlds_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const (
	shopRecovers = "deployments: the manual's recovery works"
	shopPasses   = "deployments: no temporary refusal lasts"
)

// shopRecovery is an operator who deploys a bad release, rolls it back, and then does what the manual says. The models
// know nothing of that release, so their audits show that it has left no trace.
type shopRecovery struct {
	*memberModel
	extract [][]byte // the lines of the members before the bad release
	byLogin *ringactor.UniqueIndex
}

// latecomer signs up under the bad release, so no extract has the key.
const latecomer = "late"

// expectRecovery adds a bad deployment to half of the seeds. It follows all other audits, and doesn't change what they see.
func (s *shopWorld) expectRecovery(members *memberModel) {
	r := &shopRecovery{memberModel: members}
	switch s.Rand("recovery").IntN(4) {
	case 0, 3:
		return
	case 1:
		r.rollOut(r.addUniqueIndex)
		s.expect(shopRecovers, r.awaitNewIndex)
		r.rollOut(nil)
		r.rollOut(func(p *shopProgram) { p.kinds[0] = p.members.With(ringactor.RemovedUnique("login")) })
	default:
		s.expect(shopRecovers, r.takeExtract)
		r.rollOut(spoilAddresses)
		s.expect(shopRecovers, r.useBadRelease)
		r.rollOut(nil)
		s.expect(shopRecovers, r.importExtract)
	}
	s.expect(shopUnique, emailModel{members}.audit)
	s.expect(shopIndexed, creditModel{members}.audit)
	s.expect(shopUnlocked, members.audit)
}

// expectNoRefusals requires that each sort of client gets an answer in the end.
func (s *shopWorld) expectNoRefusals() {
	for _, client := range s.clients {
		s.expect(shopPasses, client)
	}
}

func spoilAddresses(p *shopProgram) {
	version := 1
	if p.release.has(withCents) {
		version = 2
	}
	ringactor.Migrate(p.members.Typed, version, func(m shopMember) shopMember {
		if m.Email != "" {
			m.Email += ".invalid"
		}
		return m
	})
}

func (r *shopRecovery) addUniqueIndex(p *shopProgram) {
	r.byLogin = ringactor.Unique(p.members, "login", func(m *shopMember) string { return m.Email })
}

// rollOut restarts one node after the other with the last release and an edit, which may be nil.
func (r *shopRecovery) rollOut(edit func(*shopProgram)) {
	begun, restarted := false, 0
	r.Eventually(shopRecovers, time.Minute, func(testkit.View) error {
		if !begun {
			begun = true
			delete(r.programs, r.rollout.target)
			if edit != nil {
				edit(r.program(r.rollout.target))
			}
			pace := r.upTo(time.Second)
			for i, n := range r.Nodes() {
				r.After(time.Duration(i)*pace, func() {
					if restarted++; n.Up() {
						n.Restart()
					}
				})
			}
		}
		if restarted < len(r.Nodes()) {
			return errors.New("the nodes are still restarting")
		}
		return nil
	})
}

// takeExtract exports the members. "backup extract" writes the same lines.
func (r *shopRecovery) takeExtract(ctx context.Context, n shopNode) error {
	kind, err := ringactor.Inspect(ctx, n, n.members.Name)
	if err != nil {
		return err
	}
	r.extract = nil
	for cursor := ""; ; {
		page, err := kind.Export(ctx, "", cursor)
		if err != nil {
			return err
		}
		for _, line := range page.Lines {
			text, err := json.Marshal(line)
			r.Require(shopRecovers, err == nil, "%v", err)
			r.extract = append(r.extract, text)
		}
		if cursor = page.Next; cursor == "" {
			return nil
		}
	}
}

// useBadRelease stores some states in the new version, and deletes a key, which the import has to bring back.
func (r *shopRecovery) useBadRelease(ctx context.Context, n shopNode) error {
	for _, c := range []memberChange{{Key: latecomer, Email: emailOf(latecomer)}, {Key: shopTraders[0]}, {Key: shopResidents[1+r.rand.IntN(len(shopResidents)-1)]}} {
		c.Number = 1
		if _, err := n.members.change.Request(ctx, n, c.Key, c); err != nil {
			return err
		}
	}
	return r.deleteMember(ctx, n, shopResidents[0])
}

func (*shopRecovery) deleteMember(ctx context.Context, n shopNode, key string) error {
	kind, err := ringactor.Inspect(ctx, n, n.members.Name)
	if err == nil {
		err = kind.Delete(ctx, key)
	}
	if errors.Is(err, ringactor.ErrNotFound) {
		return nil
	}
	return err
}

// importExtract sends one line at a time, because a task can't start goroutines. Until the last line is back, nobody
// may take the address of a key that the program can't read.
func (r *shopRecovery) importExtract(ctx context.Context, n shopNode) error {
	kind, err := ringactor.Inspect(ctx, n, n.members.Name)
	if err != nil {
		return err
	}
	wanted := emailOf(shopResidents[1+r.rand.IntN(len(shopResidents)-1)])
	err = r.send(ctx, n, memberChange{Key: shopTraders[1], Email: wanted})
	r.Require(shopUnique, err != nil, "%s has taken %s during the recovery", shopTraders[1], wanted)

	refusals := []error{r.deleteMember(ctx, n, latecomer)}
	r.extract = slices.DeleteFunc(r.extract, func(line []byte) bool {
		_, err := kind.Import(ctx, line, 1, "overwrite", false)
		refusals = append(refusals, err)
		return err == nil
	})
	return errors.Join(refusals...)
}

func (r *shopRecovery) awaitNewIndex(ctx context.Context, n shopNode) error {
	owner, err := r.byLogin.Lookup(ctx, n, emailOf(shopResidents[0]))
	r.Require(shopUnique, err != nil || owner == shopResidents[0], "the login of %s belongs to %q", shopResidents[0], owner)
	return err
}
