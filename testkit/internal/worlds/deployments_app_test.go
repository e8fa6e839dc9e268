package worlds_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

// shopRelease is a version of the app of TestDeployments: a set of changes to the first one.
type shopRelease uint8

const (
	withColours   shopRelease = 1 << iota // lines have a further field
	withLowerCase                         // the unique index ignores case
	withVouchers                          // transactions and runs use a new kind
	withCents                             // a migration multiplies the indexed credit by 100
)

func (r shopRelease) has(change shopRelease) bool { return r&change != 0 }

func (r shopRelease) String() string {
	var names []string
	for i, name := range []string{"colours", "lower-case", "vouchers", "cents"} {
		if r.has(1 << i) {
			names = append(names, name)
		}
	}
	return fmt.Sprint(names)
}

// euro returns the credit that stands for one euro.
func (r shopRelease) euro() int {
	if r.has(withCents) {
		return 100
	}
	return 1
}

// unique returns the value of an address in the unique index.
func (r shopRelease) unique(email string) string {
	if r.has(withLowerCase) {
		return strings.ToLower(email)
	}
	return email
}

// shopLayout is what all releases of a seed share. Each kind takes time to simulate, so most seeds lack some.
type shopLayout struct {
	partitions                     uint32
	voucherKind                    string // its name decides whether it is locked before or after the members
	hasBaskets, hasGuests, hasRuns bool
	hasTills                       bool
	side                           sideApp // or nil
}

type shopProgram struct {
	release                   shopRelease
	kinds                     []ringactor.Kind
	members, guests, vouchers *memberKind
	// Clients use the newest types, so they see all that a node sends.
	baskets   basketKind[colouredLine]
	purchases *workflow.Workflow[purchase[colouredLine], purchased[colouredLine]]
}

const guestLifetime = 3 * time.Second

func newShopProgram(l shopLayout, r shopRelease) *shopProgram {
	p := &shopProgram{
		release:  r,
		members:  defineMembers("member", r, ringactor.Partitions(l.partitions)).withIndexes(r),
		guests:   defineMembers("guest", r, ringactor.ExpireAfter(guestLifetime)).withIndexes(r),
		vouchers: defineMembers(l.voucherKind, r),
		baskets:  defineBaskets[colouredLine](r),
	}
	var purchases ringactor.Kind
	p.purchases, purchases = definePurchases(p, colouredLine{"box", 1, "brown"})
	baskets := p.baskets.Kind
	if !r.has(withColours) {
		baskets = defineBaskets[plainLine](r).Kind
		_, purchases = definePurchases(p, plainLine{"bag", 1})
	}
	add := func(wanted bool, k ringactor.Kind) {
		if wanted {
			p.kinds = append(p.kinds, k)
		}
	}
	add(true, p.members.Kind)
	add(r.has(withVouchers), p.vouchers.Kind)
	add(l.hasGuests, p.guests.Kind)
	add(l.hasBaskets, baskets)
	add(l.hasRuns, purchases)
	add(l.hasTills, tillsOf(r).kind)
	if l.side != nil {
		p.kinds = append(p.kinds, l.side.kinds(r.has(withVouchers))...)
	}
	return p
}

// shopMember is the state of a member, a guest or a voucher.
type shopMember struct {
	Email  string
	Credit int
	Log    []int // the numbers of its changes
}

// memberChange only reads if it has no number.
type memberChange struct {
	Number, Euros int
	Key, Email    string
	// IfLowerCase makes a program refuse the change unless it ignores case.
	IfLowerCase bool
}

type memberKind struct {
	*ringactor.Typed[shopMember]
	change   *ringactor.Method[shopMember, memberChange, shopMember] // it answers in cents
	byCredit *ringactor.DeclaredIndex[shopMember]
	byEmail  *ringactor.UniqueIndex
}

var errCaseMatters = ringactor.Refuse("case_matters", "this program tells upper from lower case")

func defineMembers(name string, r shopRelease, options ...ringactor.KindOption) *memberKind {
	k := &memberKind{Typed: ringactor.Define[shopMember](name, options...)}
	if r.has(withCents) {
		ringactor.Migrate(k.Typed, 1, func(old shopMember) shopMember { return shopMember{old.Email, old.Credit * 100, old.Log} })
	}
	k.change = ringactor.Handle(k.Typed, "Change", func(_ *ringactor.Turn, m *shopMember, c memberChange) (shopMember, error) {
		if c.IfLowerCase && !r.has(withLowerCase) {
			return shopMember{}, errCaseMatters
		}
		if c.Number != 0 {
			*m = shopMember{cmp.Or(c.Email, m.Email), m.Credit + c.Euros*r.euro(), append(m.Log, c.Number)}
		}
		return m.inCents(r), nil
	})
	return k
}

func (m shopMember) inCents(from shopRelease) shopMember {
	m.Credit *= 100 / from.euro()
	return m
}

func (k *memberKind) withIndexes(r shopRelease) *memberKind {
	version := uint32(1)
	if r.has(withLowerCase) {
		version = 2
	}
	k.byEmail = ringactor.Unique(k, "email", func(m *shopMember) string { return r.unique(m.Email) }, ringactor.IndexVersion(version))
	k.byCredit = ringactor.Index(k, "credit", func(m *shopMember) ringactor.Tuple { return ringactor.Values(m.Credit) })
	return k
}

// voucherKey is the only key of the new kind.
const voucherKey = "voucher"

func (p *shopProgram) steps(changes []memberChange) (all []ringactor.Step) {
	for _, c := range changes {
		kind := p.members
		if c.Key == voucherKey {
			kind = p.vouchers
		}
		all = append(all, kind.change.On(c.Key, c))
	}
	return all
}

type plainLine struct {
	Name  string
	Count int
}

type colouredLine struct {
	Name   string
	Count  int
	Colour string `json:",omitempty"`
}

type shopLine[L any] interface{ oneMore() L }

func (l plainLine) oneMore() plainLine       { l.Count++; return l }
func (l colouredLine) oneMore() colouredLine { l.Count++; return l }

type shopBasket[L any] struct {
	Open, Shipped []L
	Log           []int  // the numbers of its changes
	Notes         string `json:",omitempty"`
}

type basketChange[L any] struct {
	Number int
	Verb   string
	Place  int // selects an open line
	Slot   uint64
	Lines  []L
}

// basketView is all that the leader's program sees of a basket.
type basketView[L any] struct {
	Basket shopBasket[L]
	Saved  [2]L // the items
	Leader shopRelease
}

type basketKind[L any] struct {
	*ringactor.Typed[shopBasket[L]]
	change *ringactor.Method[shopBasket[L], basketChange[L], basketView[L]]
}

// savedLines are the items of a basket, or the model's map in their place.
type savedLines[L any] interface {
	Get(t *ringactor.Turn, slot uint64) (L, bool)
	Put(t *ringactor.Turn, slot uint64, line L)
	Delete(t *ringactor.Turn, slot uint64) bool
}

func defineBaskets[L shopLine[L]](r shopRelease) basketKind[L] {
	k := ringactor.Define[shopBasket[L]]("basket")
	saved := ringactor.DefineItems[uint64, L](k, "saved")
	return basketKind[L]{k, ringactor.Handle(k, "Change", func(t *ringactor.Turn, b *shopBasket[L], c basketChange[L]) (basketView[L], error) {
		changeBasket(t, b, saved, c)
		b.Notes = load.Ballast(t.Key())
		view := basketView[L]{Basket: *b, Leader: r}
		view.Basket.Notes = ""
		for slot, line := range saved.All(t) {
			view.Saved[slot] = line
		}
		return view, nil
	})}
}

var basketVerbs = []string{"add", "remove", "ship", "reverse", "edit", "save", "edit saved", "move saved", "take back"}

func changeBasket[L shopLine[L]](t *ringactor.Turn, b *shopBasket[L], saved savedLines[L], c basketChange[L]) {
	b.Log = append(b.Log, c.Number)
	item, isSaved := saved.Get(t, c.Slot)
	i := c.Place % max(len(b.Open), 1)
	takeOut := func() L {
		line := b.Open[i]
		b.Open = slices.Delete(b.Open, i, i+1)
		return line
	}
	switch {
	case c.Verb == "add":
		b.Open = slices.Insert(b.Open, i, c.Lines...)
	case c.Verb == "edit saved" && isSaved:
		saved.Put(t, c.Slot, item.oneMore())
	case c.Verb == "move saved" && isSaved:
		saved.Delete(t, 0)
		saved.Delete(t, 1)
		saved.Put(t, 1-c.Slot, item)
	case c.Verb == "take back" && isSaved:
		saved.Delete(t, c.Slot)
		b.Open = append(b.Open, item)
	case len(b.Open) == 0:
	case c.Verb == "remove":
		takeOut()
	case c.Verb == "ship":
		b.Shipped = append(b.Shipped, takeOut())
	case c.Verb == "reverse":
		slices.Reverse(b.Open)
	case c.Verb == "edit":
		b.Open[i] = b.Open[i].oneMore()
	case c.Verb == "save" && !isSaved:
		saved.Put(t, c.Slot, takeOut())
	}
}

// purchase is the input of a run.
type purchase[L any] struct {
	Line            L
	Pause           time.Duration
	Register        memberChange
	Payment, Reward []memberChange
}

// purchased is what a run has read from its journal in its last replay.
type purchased[L any] struct {
	Line, Wrapping L
	Member         shopMember
	IsRewarded     bool
}

var purchaseArrived = workflow.DefineSignal[struct{}]("Arrived")

func definePurchases[L any](p *shopProgram, wrapping L) (*workflow.Workflow[purchase[L], purchased[L]], ringactor.Kind) {
	wrap := ringactor.DefineActivity[L, L]("Wrap")
	flow := workflow.Define("purchase", func(w *workflow.Run, in purchase[L]) (out purchased[L], err error) {
		out.Line = in.Line
		if out.Wrapping, err = workflow.Do(w, wrap, in.Line).Get(); err != nil {
			return out, err
		}
		if out.Member, err = workflow.Call(w, p.members.change, in.Register.Key, in.Register).Get(); err != nil {
			return out, err
		}
		if err = w.Sleep(in.Pause); err != nil {
			return out, err
		}
		if p.release.has(withVouchers) && w.Patched("reward") {
			out.IsRewarded = true
			if _, err = workflow.Transact(w, p.steps(in.Reward)...).Get(); err != nil {
				return out, err
			}
		}
		if _, err = workflow.Transact(w, p.steps(in.Payment)...).Get(); err != nil {
			return out, err
		}
		_, err = purchaseArrived.Receive(w, 0)
		return out, err
	}, workflow.Signals(purchaseArrived))
	return flow, flow.With(wrap.Implement(func(ctx context.Context, _ string, _ L) (L, error) {
		return wrapping, testkit.Sleep(ctx, 300*time.Millisecond)
	}))
}
