package schema

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
)

// kindOf describes a kind by its types, each like "State@1 Cents:int64 Name:string".
func kindOf(types ...string) *Kind {
	k := &Kind{Version: 1}
	for _, text := range types {
		words := strings.Fields(text)
		t := Type{Name: words[0], Fields: []Field{{Form: "object"}}}
		for _, field := range words[1:] {
			path, form, _ := strings.Cut(field, ":")
			t.Fields = append(t.Fields, Field{Path: path, Form: form})
		}
		k.Types = append(k.Types, t)
	}
	return k
}

func TestAProgramMustBeAcceptedOrFitTheNewestTypes(t *testing.T) {
	cents, amount := kindOf("State@1 Cents:int64"), kindOf("State@1 Amount:int64")
	both, removing := kindOf("State@1 Cents:int64 Amount:int64"), kindOf("State@1 Amount:int64")
	removing.Removed = []string{"Cents"}
	withItems := func(field string) *Kind { return kindOf("State@1 Cents:int64", "items.lines "+field) }
	for name, c := range map[string]struct {
		accepted []*Kind
		next     *Kind
		want     string
	}{
		"the first":              {nil, cents, ""},
		"a new field":            {[]*Kind{cents}, both, ""},
		"a rename":               {[]*Kind{cents}, amount, `Cents is gone, and Amount is new. If you renamed it, add the tag json:"Cents"`},
		"a declared removal":     {[]*Kind{cents}, removing, ""},
		"a narrower type":        {[]*Kind{cents}, kindOf("State@1 Cents:int8"), "changes from int64 to int8"},
		"two deployments":        {[]*Kind{cents, both}, amount, ""},
		"a rollback":             {[]*Kind{cents, both, amount}, cents, ""},
		"an old name again":      {[]*Kind{cents, both, amount}, kindOf("State@1 Cents:int64 Fee:int64"), "Amount is gone"},
		"a field returns":        {[]*Kind{both, cents}, kindOf("State@1 Cents:int64 Amount:int64 Fee:int64"), ""},
		"it returns as a text":   {[]*Kind{both, cents}, kindOf("State@1 Cents:int64 Amount:string"), "from int64 to string"},
		"a collection returns":   {[]*Kind{withItems("Sku:string"), cents}, withItems("Name:string"), "Sku is gone"},
		"another sort of values": {[]*Kind{cents}, &Kind{Types: []Type{{Name: ProtoState}}}, "expects protobuf messages"},
		"no description":         {[]*Kind{cents}, &Kind{TooLarge: true}, ""},
	} {
		var accepted Accepted
		for _, k := range c.accepted {
			accepted = accepted.With(k)
		}
		stored, err := DecodeAccepted(accepted.Encode())
		got := stored.Conflicts(c.next)
		if err != nil || (len(got) == 0) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%s: got %v and %v, want %q", name, got, err, c.want)
		}
	}
}

func TestTheOldestTypesMakeRoom(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	withFields := func(count int) *Kind {
		var text strings.Builder
		text.WriteString("State@1")
		for range count {
			fmt.Fprintf(&text, " F%x%x:int64", random.Uint64(), random.Uint64())
		}
		return kindOf(text.String())
	}
	for _, c := range []struct{ fields, versions, kept int }{{1, MaxAccepted + 1, MaxAccepted}, {1200, 4, 2}, {4000, 1, 0}} {
		var all Accepted
		for range c.versions {
			all = all.With(withFields(c.fields))
		}
		encoded := all.Encode()
		kept, err := DecodeAccepted(encoded)
		if err != nil || len(encoded) > MaxAcceptedBytes || len(kept) != c.kept || c.kept > 0 && !kept.Has(&all[len(all)-1]) {
			t.Errorf("%+v: %d versions in %d bytes, %v", c, len(kept), len(encoded), err)
		}
	}
}

func TestGoldenAcceptedTypesAreRead(t *testing.T) {
	golden, err := os.ReadFile("testdata/accepted-1.golden")
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := DecodeAccepted(golden)
	if err != nil || !accepted.Has(kindOf("State@1 Cents:int64")) {
		t.Errorf("got %v and %v", accepted, err)
	}
	for _, damaged := range [][]byte{golden[:len(golden)/2], append([]byte{2}, golden[1:]...)} {
		if _, err := DecodeAccepted(damaged); err == nil {
			t.Errorf("%x was read", damaged)
		}
	}
}

func FuzzDecodeAccepted(f *testing.F) {
	own := kindOf("State@1 Cents:[]int64")
	f.Add(Accepted{}.With(kindOf("State@1 Cents:map[string]int64")).Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		accepted, err := DecodeAccepted(data)
		if err == nil && accepted.Has(own) && len(accepted.Conflicts(own)) > 0 {
			t.Error("accepted types conflict")
		}
		_ = accepted.Conflicts(own)
	})
}
