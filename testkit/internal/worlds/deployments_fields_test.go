package worlds_test

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// basketModel checks that every program stores what the newest one would have stored, or refuses.
type basketModel struct {
	*shopWorld
	calls shopHistory[basketChange[colouredLine]]
}

// The lines of one basket differ only in their colours, and those of the other also in their names.
var basketKeys = []string{"alike", "distinct"}

type savedInMap map[uint64]colouredLine

func (s savedInMap) Get(_ *ringactor.Turn, slot uint64) (colouredLine, bool) {
	line, ok := s[slot]
	return line, ok
}

func (s savedInMap) Put(_ *ringactor.Turn, slot uint64, line colouredLine) { s[slot] = line }
func (s savedInMap) Delete(_ *ringactor.Turn, slot uint64) bool            { delete(s, slot); return true }

func (m *basketModel) change(ctx context.Context, n shopNode) error {
	key := basketKeys[m.rand.IntN(len(basketKeys))]
	var verbs []string
	if n.release.has(withColours) { // so that a rollback finds colours in lists and items
		verbs = []string{"add", "save"}
	}
	for len(verbs) < 4 {
		verbs = append(verbs, basketVerbs[m.rand.IntN(len(basketVerbs))])
	}
	for _, verb := range verbs {
		err := m.send(ctx, n, key, verb)
		isAmbiguous := verb == "edit" || key == "alike"
		if err != nil && isAmbiguous && strings.Contains(err.Error(), "Colour") {
			m.Count("deployments: an old program refuses to guess")
		} else if err != nil {
			return fmt.Errorf("%s in the basket %q: %w", verb, key, err)
		}
	}
	return nil
}

func (m *basketModel) send(ctx context.Context, n shopNode, key, verb string) error {
	call := m.calls.begin(m.Now())
	c := basketChange[colouredLine]{Number: call.number, Verb: verb, Place: m.rand.IntN(100), Slot: m.rand.Uint64N(2)}
	for i := 0; i < 2 && verb == "add"; i++ {
		line, serial := colouredLine{Name: "shirt", Count: 1}, fmt.Sprint("-", call.number, "-", i)
		if key == "distinct" {
			line.Name += serial
		}
		if n.release.has(withColours) {
			line.Colour = "red" + serial
		}
		c.Lines = append(c.Lines, line)
	}
	call.changes[key] = c
	got, err := n.baskets.change.Request(ctx, n, key, c)
	call.end(ctx, m.Now(), err)
	if err != nil {
		return err
	}
	err = m.calls.checkLog(key, got.Basket.Log, call.began)
	m.Require(shopOnce, err == nil, "%v", err)
	m.check(key, got)
	return nil
}

// check repeats the changes of a basket on Go values, which are never encoded.
func (m *basketModel) check(key string, got basketView[colouredLine]) {
	want, saved := basketView[colouredLine]{Leader: got.Leader}, savedInMap{}
	var changes []basketChange[colouredLine]
	for _, number := range got.Basket.Log {
		c := m.calls[number-1].changes[key]
		changeBasket(nil, &want.Basket, saved, c)
		changes = append(changes, c)
	}
	want.Saved = [2]colouredLine{saved[0], saved[1]}
	hide := func(place string, lines []colouredLine) {
		isHidden := !got.Leader.has(withColours) && slices.ContainsFunc(lines, func(l colouredLine) bool { return l.Colour != "" })
		m.Sometimes("deployments: an old program meets a new field in "+place, isHidden)
		for i := 0; isHidden && i < len(lines); i++ {
			lines[i].Colour = ""
		}
	}
	hide("a list", want.Basket.Open)
	hide("a list", want.Basket.Shipped)
	hide("an item", want.Saved[:])
	isEqual := slices.Equal(got.Basket.Open, want.Basket.Open) && slices.Equal(got.Basket.Shipped, want.Basket.Shipped) && got.Saved == want.Saved
	m.Require(shopFields, isEqual, "the basket %q is %v, want %v after %v", key, got, want, changes)
}

// audit asks for the change that only an old program may refuse.
func (m *basketModel) audit(ctx context.Context, n shopNode) error {
	for _, key := range basketKeys {
		if err := m.send(ctx, n, key, "edit"); err != nil {
			return err
		}
	}
	return nil
}
