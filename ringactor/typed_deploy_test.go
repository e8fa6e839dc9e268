package ringactor_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// The types of an old program. The new one has given garment and parcel a Color.
type (
	garment struct {
		Sku   string
		Count int
	}
	parcel  struct{ Grams int }
	renamed struct{ Name string }
	closet  struct {
		Open, Shipped []garment
		Returned      []struct{ Garment }
		Worn          garment
		Parcel        parcel
		Parcels       []parcel
		Renamed       []renamed
	}
	Garment garment
)

type bareParcel parcel

func (p parcel) MarshalJSON() ([]byte, error)     { return json.Marshal(bareParcel(p)) }
func (p *parcel) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, (*bareParcel)(p)) }

func (r renamed) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]string{"name": r.Name})
}

func (r *renamed) UnmarshalJSON(text []byte) error {
	var both struct{ Name, Title string }
	err := json.Unmarshal(text, &both)
	r.Name = both.Name + both.Title
	return err
}

func TestAnUnknownFieldStaysWithItsValue(t *testing.T) {
	const red, blue = `{"Color":"red","Sku":"shirt"}`, `{"Color":"blue","Sku":"shirt"}`
	const shirts, refused = `{"Open":[` + red + `,` + blue + `]}`, ""
	for name, c := range map[string]struct {
		stored string
		change func(*closet)
		want   string
	}{
		"removed":  {shirts, func(c *closet) { c.Open = c.Open[1:] }, `{"Open":[` + blue + `]}`},
		"moved":    {shirts, func(c *closet) { c.Open, c.Shipped = c.Open[1:], c.Open[:1] }, `{"Open":[` + blue + `],"Shipped":[` + red + `]}`},
		"copied":   {shirts, func(c *closet) { c.Worn = c.Open[1] }, `{"Open":[` + red + `,` + blue + `],"Worn":` + blue + `}`},
		"swapped":  {shirts, func(c *closet) { c.Open[0], c.Open[1] = c.Open[1], c.Open[0] }, `{"Open":[` + blue + `,` + red + `]}`},
		"a third":  {shirts, func(c *closet) { c.Open = append(c.Open, garment{Sku: "shirt"}) }, `{"Open":[` + red + `,` + blue + `,{"Sku":"shirt"}]}`},
		"rebuilt":  {shirts, func(c *closet) { c.Open = []garment{{Sku: "shirt"}} }, refused},
		"edited":   {shirts, func(c *closet) { c.Open, c.Shipped = c.Open[1:], []garment{{c.Open[0].Sku, 1}} }, refused},
		"embedded": {shirts, func(c *closet) { c.Open, c.Returned = nil, []struct{ Garment }{{Garment(c.Open[0])}} }, refused},
		"twins":    {`{"Open":[{"Color":"red","Count":1},{"Color":"blue","Count":1}]}`, func(c *closet) { c.Open = c.Open[1:] }, refused},
		"replaced": {`{"Worn":` + red + `}`, func(c *closet) { c.Open, c.Worn = []garment{c.Worn}, garment{Sku: "hat"} }, refused},

		"its own JSON":   {`{"Parcel":{"Grams":1,"Color":"red"}}`, func(c *closet) { c.Parcel.Grams++ }, `{"Parcel":{"Grams":2,"Color":"red"}}`},
		"zero and own":   {`{"Parcel":{"Grams":0,"Color":"red"}}`, func(c *closet) { c.Worn.Count++ }, `{"Parcel":{"Grams":0,"Color":"red"},"Worn":{"Count":1}}`},
		"own, in a list": {`{"Parcels":[{"Grams":1,"Color":"red"}]}`, func(c *closet) { c.Parcels[0].Grams++ }, refused},
		"a former name":  {`{"Renamed":[{"title":"a"}]}`, func(c *closet) { c.Renamed[0].Name = "b" }, `{"Renamed":[{"name":"b"}]}`},
	} {
		t.Run(name, func(t *testing.T) {
			d := &deployment{T: t, stored: []byte(c.stored)}
			err := runOn(d, ringactor.Define[closet]("c"), c.change)
			if c.want != refused {
				d.expect(err, c.want)
			} else if !strings.Contains(fmt.Sprint(err), ".Color)") {
				t.Errorf("the state is %s, want a refusal that names the field: %v", d.stored, err)
			}
		})
	}
}

// operator imports and exports the key "k" of the kind "c", which a harness doesn't offer.
type operator struct {
	*testing.T
	*ringactor.Harness
}

func (o operator) local() *harness.Local { return ringactor.LocalOf(o.Harness) }

func jsonPayload(text string) *protocol.Payload { return &protocol.Payload{Json: []byte(text)} }

func itemsOf(name, value string) []*protocol.CollectionView {
	return []*protocol.CollectionView{{Name: name, Type: "go.Value", Items: []*protocol.NamedValue{{Name: "a", Value: jsonPayload(value)}}}}
}

// load returns why a record is refused.
func (o operator) load(record *protocol.KeyRecord) string {
	o.Helper()
	record.Key = "k"
	answer, err := o.local().Serve("c", &protocol.ImportKeys{Records: []*protocol.KeyRecord{record}, Existing: protocol.ImportKeys_EXISTING_OVERWRITE})
	if err != nil {
		o.Fatal(err)
	}
	return answer.(*protocol.ImportedKeys).GetText()
}

func TestAnUnknownFieldMovesBetweenMessagesItemsAndTheState(t *testing.T) {
	type colored struct{ Sku, Color string }
	older, newer := ringactor.Define[closet]("c"), ringactor.Define[struct{ Shipped []colored }]("c")
	shelf := ringactor.DefineItems[string, garment](older, "shelf")
	ringactor.Handle(older, "Add", func(_ *ringactor.Turn, c *closet, g garment) (nothing, error) {
		c.Open = append(c.Open, g)
		return nothing{}, nil
	})
	move := ringactor.Handle(older, "Move", func(t *ringactor.Turn, c *closet, count int) (nothing, error) {
		for name := range shelf.All(t) {
			g, _ := shelf.Get(t, name)
			g.Count += count
			shelf.Delete(t, name)
			c.Shipped = append(c.Shipped, g)
		}
		for _, g := range c.Open {
			shelf.Put(t, g.Sku, g)
		}
		c.Open = nil
		return nothing{}, nil
	})
	h := ringactor.NewHarness(t, older.Kind)
	_, added := ringactor.Declare[colored, nothing](newer, "Add").Request(t.Context(), h, "k", colored{"shirt", "red"})
	_, shelved := move.Request(t.Context(), h, "k", 0)
	if _, err := move.Request(t.Context(), h, "k", 1); !strings.Contains(fmt.Sprint(err), "(Color)") {
		t.Errorf("an item that is moved and edited: %v", err)
	}
	_, shipped := move.Request(t.Context(), h, "k", 0)
	if got, err := statesOf(t, h, newer), errors.Join(added, shelved, shipped); !strings.Contains(got, "red") || err != nil {
		t.Errorf("the new program reads %s: %v", got, err)
	}
}

func TestAnImportIsReadByItsMeaningOrRefused(t *testing.T) {
	type wallet struct {
		Cents int
		Pair  [2]int
	}
	k := ringactor.Define[wallet]("c")
	ringactor.Migrate(k, 1, func(old struct{ Euros int }) wallet { return wallet{Cents: 100 * old.Euros} })
	ringactor.DefineItems[string, struct{ Stars int }](k, "reviews")
	ringactor.DefineItems[uint64, int](k, "numbered")
	cents := ringactor.Handle(k, "Cents", func(_ *ringactor.Turn, w *wallet, _ int) (int, error) { return w.Cents, nil })
	o := operator{t, ringactor.NewHarness(t, k.Kind)}
	for _, text := range []string{`{"$state":{"Cents":500},"$version":2}`, `{ "\u0024version": 2.0, "$state": {"cents":500,"New":1} }`, `{"Euros":5}`} {
		for _, state := range []*protocol.Payload{jsonPayload(text), {Binary: []byte(text)}} {
			why := o.load(&protocol.KeyRecord{State: state})
			if got, err := cents.Request(t.Context(), o.Harness, "k", 0); got != 500 || why != "" {
				t.Errorf("%s reads %d: %s %v", text, got, why, err)
			}
		}
	}
	state := func(text string) *protocol.KeyRecord { return &protocol.KeyRecord{State: jsonPayload(text)} }
	for want, record := range map[string]*protocol.KeyRecord{
		"a whole number":         state(`{"$state":{"Cents":500},"$version":"2"}`),
		"and no others":          state(`{"Note":1,"$state":{"Cents":500},"$version":2}`),
		`the field "Cents" of`:   state(`{"Cents":500}`),
		`"Cents" twice`:          state(`{"$version":2,"$state":{"Cents":1,"cents":900}}`),
		"more than 2 elements":   state(`{"$version":2,"$state":{"Pair":[1,2,3]}}`),
		"null is no":             state(`{"$version":2,"$state":null}`),
		"no migration from that": state(`{"$state":{},"$version":3}`),
		"Stars of type int":      {Collections: itemsOf("reviews", `{"Stars":"5"}`)},
		`"numbered": true`:       {Collections: itemsOf("numbered", `5`)},
		"with other capitals":    {Collections: itemsOf("Reviews", `{}`)},
		"reminder 1":             {Reminders: []*protocol.ReminderRecord{{Message: &protocol.Payload{Type: cents.Name(), Json: []byte(`"5"`)}}}},
	} {
		if why := o.load(record); !strings.Contains(why, want) {
			t.Errorf("%v is refused with %q, want %q", record, why, want)
		}
	}

	d := &deployment{T: t, stored: []byte(`{"$state":{"Cents":500},"$version":2}`)} // as an earlier version has imported it
	d.expect(runOn(d, k, func(w *wallet) { w.Cents++ }), `{"$version":2,"$state":{"Cents":501}}`)
}

func TestAMapMayHaveTheNamesOfAVersion(t *testing.T) {
	d := &deployment{T: t}
	for _, want := range []map[string]int{{"$version": 2}, {"$state": 1, "$version": 2}} {
		var got map[string]int
		err := errors.Join(runOn(d, ringactor.Define[map[string]int]("c"), func(m *map[string]int) { *m = want }),
			runOn(d, ringactor.Define[map[string]int]("c"), func(m *map[string]int) { got = *m }))
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%v comes back as %v: %v", want, got, err)
		}
	}
}

// size is an enum that writes more values than it reads, and has no text for its zero.
type size int

func (s size) MarshalText() ([]byte, error) {
	if s == 0 {
		return nil, errors.New("no size")
	}
	return fmt.Append(nil, "size-", int(s)), nil
}

func (s *size) UnmarshalText(text []byte) error {
	if *s = 1; string(text) != "size-1" {
		return errors.New("no such size")
	}
	return nil
}

func TestAWriteThatCouldNotBeReadIsRefused(t *testing.T) {
	type fitting struct {
		Size  size
		Notes []json.RawMessage
	}
	for want, state := range map[string]fitting{
		`fitting.Size is written as "size-2"`: {Size: 2},
		"fitting.Notes[0] is nested":          {Notes: []json.RawMessage{[]byte(strings.Repeat("[", 9999) + strings.Repeat("]", 9999))}},
	} {
		if err := runOn(&deployment{T: t}, ringactor.Define[fitting]("c"), func(f *fitting) { *f = state }); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
	type amount struct {
		*big.Int
		Unit string
	}
	c := &complaints{T: t}
	if ringactor.NewHarness(c, ringactor.Define[struct{ Total amount }]("c").Kind); !strings.Contains(c.text, ".Total can't be stored") {
		t.Errorf("the complaints are %q", c.text)
	}
}

func TestAScanGoesOnAfterAnUnreadableKey(t *testing.T) {
	writer := ringactor.Define[string]("c")
	set := ringactor.Handle(writer, "Set", func(_ *ringactor.Turn, state *string, text string) (nothing, error) {
		*state = text
		return nothing{}, nil
	})
	h := ringactor.NewHarness(t, writer.Kind)
	_, _ = set.Request(t.Context(), h, "a", "size-2")
	_, _ = set.Request(t.Context(), h, "b", "size-1")
	got := ""
	for s, err := range ringactor.Define[size]("c").Scan(t.Context(), h) {
		got += fmt.Sprintln(s.Key, int(s.State), errors.Is(err, ringactor.ErrUnreadable))
	}
	if got != "a 0 true\nb 1 false\n" {
		t.Errorf("the scan has %q", got)
	}
}

func postEcho[T any](t *testing.T, body string) string {
	k := ringactor.Define[T]("c")
	ringactor.Handle(k, "Echo", func(_ *ringactor.Turn, state *T, in T) (T, error) {
		*state = in
		return in, nil
	}).Expose()
	return postTo(ringactor.Handler(ringactor.NewHarness(t, k.Kind), k.Kind), body)
}

func postTo(handler http.Handler, body string) string {
	request, response := httptest.NewRequest(http.MethodPost, "/v1/kinds/c/keys/k/Echo", strings.NewReader(body)), httptest.NewRecorder()
	request.Header.Set("Content-Type", "application/json")
	handler.ServeHTTP(response, request)
	return fmt.Sprint(response.Code, " ", response.Body)
}

func TestATypedBodyIsReadByItsMeaningOrRefused(t *testing.T) {
	type usual struct {
		Cents int
		Note  string
		Size  size `json:",omitempty"`
	}
	type varied struct {
		ID    int64 `json:",string"`
		Hosts map[netip.Addr]int
		Sizes map[size]int
		Extra map[string]any
	}
	const whole = `{"Extra":{"A":null,"a":[1.5,true,{"b":"c"}]},"Hosts":{"::1":2},"ID":"9007199254740993","Sizes":{"size-1":1}}`
	for want, got := range map[string]string{
		`200 {"Cents":1,"Note":""}`: postEcho[usual](t, `{"Cents":1}`),
		`has \"Cents\" twice`:       postEcho[usual](t, `{"Cents":1,"Cents":900}`),
		`has \"Note\" twice`:        postEcho[usual](t, `{"Note":"a","n\u006fte":"b"}`),
		"half of a surrogate pair":  postEcho[usual](t, `{"Note":"\ud83d"}`),
		`has \"1\" twice`:           postEcho[map[int]int](t, `{"1":1,"01":2}`),
		`has \"grams\" twice`:       postEcho[parcel](t, `{"grams":1,"grams":2}`),
		"200 " + whole:              postEcho[varied](t, whole),
		`has \"::1\" twice`:         postEcho[varied](t, `{"Hosts":{"::1":1,"0::1":2}}`),
		"can't hold exactly":        postEcho[varied](t, `{"Extra":{"id":9007199254740993}}`),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the answer is %s, want %s", got, want)
		}
	}
	for want, state := range map[string]varied{"has the type int": {Extra: map[string]any{"a": 1}}, "can't read back": {Sizes: map[size]int{2: 1}}} {
		if err := runOn(&deployment{T: t}, ringactor.Define[varied]("c"), func(r *varied) { *r = state }); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}

// slowToRead holds up the decoding of a body, so that several are in memory at once.
type slowToRead struct{}

var reading, mayRead = make(chan struct{}), make(chan struct{})

func (slowToRead) MarshalJSON() ([]byte, error) { return []byte("1"), nil }

func (*slowToRead) UnmarshalJSON([]byte) error {
	reading <- struct{}{}
	<-mayRead
	return errors.New("the test has seen enough")
}

func TestTypedBodiesShareTheMemoryOfTheNode(t *testing.T) {
	type shipment struct {
		Wait    slowToRead
		Parcels []struct{ Sizes [61]int64 }
	}
	k := ringactor.Define[int]("c")
	ringactor.Handle(k, "Echo", func(*ringactor.Turn, *int, shipment) (int, error) { return 0, nil }).Expose()
	handler, body := ringactor.Handler(ringactor.NewHarness(t, k.Kind), k.Kind), `{"Wait":1,"Parcels":[{}`+strings.Repeat(",{}", 130_000)+"]}"
	answers, decoding := make(chan string), 0
	for range 64 {
		go func() { answers <- postTo(handler, body) }()
		select {
		case <-reading:
			decoding++
		case answer := <-answers:
			if !strings.Contains(answer, "had no effect: try again") {
				t.Errorf("the answer is %s", answer)
			}
		}
	}
	if decoding != 2 {
		t.Errorf("%d bodies of 63 MB each are decoded at once, want 2", decoding)
	}
	for range decoding {
		mayRead <- struct{}{}
		<-answers
	}
}
