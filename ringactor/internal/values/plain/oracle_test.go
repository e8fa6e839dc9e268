package plain

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// These tests make their types at run time, so they call what a Codec does.

const added = "Added"

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// drawType returns a struct that has a few others in several places. The one with the number grown has a further field.
func drawType(r *rand.Rand, leaves []reflect.StructField, keys []reflect.Type, grown int) reflect.Type {
	var structs []reflect.Type
	for number := range 3 {
		var fields []reflect.StructField
		for i := range 1 + r.IntN(2) + 2*min(number, 1) {
			f := pick(r, leaves...)
			if number > 0 && i > 0 {
				t := pick(r, structs[number-1], pick(r, structs...))
				f = reflect.StructField{Type: pick(r, t, reflect.PointerTo(t), reflect.SliceOf(t), reflect.SliceOf(t), reflect.ArrayOf(2, t), reflect.MapOf(pick(r, keys...), t))}
			}
			f.Name = fmt.Sprint("F", number, "x", i)
			fields = append(fields, f)
		}
		if number == grown {
			fields = append(fields, reflect.StructField{Name: added, Type: reflect.TypeFor[int]()})
		}
		structs = append(structs, reflect.StructOf(fields))
	}
	return structs[len(structs)-1]
}

// fill draws from few values, so that many are equal. Only with isNew does it set the added field.
func fill(r *rand.Rand, v reflect.Value, isNew bool) {
	if samples := specialValues[v.Type()]; samples != nil {
		v.Set(reflect.ValueOf(samples).Index(r.IntN(reflect.ValueOf(samples).Len())))
		return
	}
	switch v.Kind() {
	case reflect.Int:
		v.SetInt(r.Int64N(4))
	case reflect.String:
		v.SetString(strings.Clone(pick(r, "", "shirt", "shirt", "sock", "hat")))
	case reflect.Struct:
		for f, value := range v.Fields() {
			if f.Name != added || isNew {
				fill(r, value, isNew)
			}
		}
	case reflect.Array:
		for i := range v.Len() {
			fill(r, v.Index(i), isNew)
		}
	default:
		for range r.IntN(4) {
			elem := reflect.New(v.Type().Elem()).Elem()
			fill(r, elem, isNew)
			insert(r, v, elem)
		}
	}
}

// insert adds a value to a slice, a map or a pointer, unless it would replace one.
func insert(r *rand.Rand, into, elem reflect.Value) {
	switch into.Kind() {
	case reflect.Slice:
		into.Set(reflect.Append(into, elem))
		for i, place := into.Len()-1, r.IntN(2*into.Len()); i > place; i-- {
			reflect.Swapper(into.Interface())(i, i-1)
		}
	case reflect.Map:
		key := reflect.New(into.Type().Key()).Elem()
		fill(r, key, false)
		if into.IsNil() {
			into.Set(reflect.MakeMap(into.Type()))
		}
		if !into.MapIndex(key).IsValid() {
			into.SetMapIndex(key, elem)
		}
	default:
		if into.IsNil() {
			into.Set(pointerTo(elem))
		}
	}
}

func sortedKeys(v reflect.Value) []reflect.Value {
	return slices.SortedFunc(slices.Values(v.MapKeys()), func(a, b reflect.Value) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
}

// takeOut returns a value of a slice, a map or a pointer that has some, and removes it unless it is to be copied.
func takeOut(r *rand.Rand, from reflect.Value, copies bool) (elem reflect.Value) {
	var remove func()
	switch from.Kind() {
	case reflect.Slice:
		i := r.IntN(from.Len())
		elem, remove = from.Index(i), func() { from.Set(reflect.AppendSlice(from.Slice(0, i), from.Slice(i+1, from.Len()))) }
	case reflect.Map:
		key := pick(r, sortedKeys(from)...)
		elem, remove = from.MapIndex(key), func() { from.SetMapIndex(key, reflect.Value{}) }
	default:
		elem, remove = from.Elem(), from.SetZero
	}
	elem = pointerTo(elem).Elem()
	if !copies {
		remove()
	}
	return elem
}

// atRandom changes one of the places in a value that both programs know and that fit.
func atRandom(r *rand.Rand, root reflect.Value, fits func(reflect.Value) bool, change func(reflect.Value)) {
	count, chosen := 0, -1
	var visit func(v reflect.Value)
	visit = func(v reflect.Value) {
		if fits(v) {
			count++
			if count == chosen {
				change(v)
			}
		}
		eachPart(v, visit)
	}
	if visit(root); count > 0 {
		count, chosen = 0, 1+r.IntN(count)
		visit(root)
	}
}

func eachPart(v reflect.Value, visit func(reflect.Value)) {
	switch v.Kind() {
	case reflect.Struct:
		for f, value := range v.Fields() {
			if f.Name != added {
				visit(value)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			visit(v.Index(i))
		}
	case reflect.Map:
		for _, key := range sortedKeys(v) {
			elem := pointerTo(v.MapIndex(key)).Elem()
			visit(elem)
			v.SetMapIndex(key, elem)
		}
	case reflect.Pointer:
		if !v.IsNil() {
			visit(v.Elem())
		}
	}
}

func isHolder(v reflect.Value) bool {
	return v.Kind() == reflect.Slice || v.Kind() == reflect.Map || v.Kind() == reflect.Pointer
}

func holdsAny(v reflect.Value) bool {
	return isHolder(v) && !v.IsNil() && (v.Kind() == reflect.Pointer || v.Len() > 0)
}

var changes = []string{"edit", "add", "remove", "move", "move and edit", "copy", "reverse"}

// change does the same to the values of both programs. It never replaces a struct, because the old program can't tell that from an edit.
// It reports whether it has copied a zero struct, which looks like a new one.
func change(r *rand.Rand, root reflect.Value, sort string) (looksAlike bool) {
	edit := func(within reflect.Value) {
		atRandom(r, within, func(v reflect.Value) bool { return v.CanInt() || v.Kind() == reflect.String }, func(v reflect.Value) { fill(r, v, false) })
	}
	var elem reflect.Value
	switch sort {
	case "edit":
		edit(root)
	case "add":
		atRandom(r, root, isHolder, func(v reflect.Value) {
			fresh := reflect.New(v.Type().Elem()).Elem()
			fill(r, fresh, false)
			insert(r, v, fresh)
		})
	case "reverse":
		atRandom(r, root, func(v reflect.Value) bool { return v.Kind() == reflect.Slice }, func(v reflect.Value) {
			for i := range v.Len() / 2 {
				reflect.Swapper(v.Interface())(i, v.Len()-1-i)
			}
		})
	default:
		atRandom(r, root, holdsAny, func(v reflect.Value) { elem = takeOut(r, v, sort == "copy") })
	}
	if !elem.IsValid() || sort == "remove" {
		return false
	}
	if sort == "move and edit" {
		edit(elem)
	}
	atRandom(r, root, func(v reflect.Value) bool { return isHolder(v) && v.Type().Elem() == elem.Type() }, func(v reflect.Value) { insert(r, v, elem) })
	return sort == "copy" && elem.IsZero()
}

func encodeAny(t *testing.T, v reflect.Value, e encoder) (*shape, []byte) {
	t.Helper()
	s, err := shapes{}.of(v.Type(), "")
	if err != nil {
		t.Fatal(err)
	}
	if f := e.value(s, v); f != nil {
		t.Fatal(f)
	}
	return s, e.out
}

func decodeAny(t *testing.T, of reflect.Type, text []byte) reflect.Value {
	t.Helper()
	v := reflect.New(of)
	if err := json.Unmarshal(text, v.Interface()); err != nil {
		t.Fatalf("%s as %v: %v", text, of, err)
	}
	return v.Elem()
}

func TestAnOldProgramStoresWhatTheNewOneWouldOrRefuses(t *testing.T) {
	leaves, keys := []reflect.StructField{{Type: reflect.TypeFor[int]()}, {Type: reflect.TypeFor[string]()}}, []reflect.Type{reflect.TypeFor[int](), reflect.TypeFor[string]()}
	tried, refused := map[string]int{}, map[string]int{}
	for seed := range uint64(2100) {
		random := func(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, stream)) }
		types := func() *rand.Rand { return rand.New(rand.NewPCG(seed/35, 0)) }
		older, newer, sort := drawType(types(), leaves, keys, -1), drawType(types(), leaves, keys, int(seed/35%5/2)), changes[seed%7]
		written := reflect.New(newer).Elem()
		fill(random(1), written, true)
		_, stored := encodeAny(t, written, encoder{})
		change(random(2), written, sort)
		_, want := encodeAny(t, written, encoder{})

		value, k := reflect.New(older).Elem(), new(Memory).keeper()
		if err := forType(older).DecodeInto(stored, value.Addr().Interface()); err != nil {
			t.Fatal(err)
		}
		s, before := encodeAny(t, value, encoder{})
		read := k.newTree(s, value, before)
		read.stored = stored
		k.remember(Place{}, read)
		looksAlike := change(random(2), value, sort)
		_, after := encodeAny(t, value, encoder{})
		if looksAlike || bytes.Equal(stored, before) || bytes.Equal(before, after) { // nothing is unknown, or the old program sees no change
			continue
		}
		got, _ := k.write(Place{}, k.newTree(s, value, after), nil)
		tried[sort]++
		if err := k.check(); err != nil && strings.Contains(err.Error(), added) {
			refused[sort]++
		} else if err != nil || !bytes.Equal(got, want) {
			t.Errorf("seed %d, %s: %v\nfrom %s\ngot  %s\nwant %s", seed, sort, err, stored, got, want)
		}
	}
	t.Logf("refused %v of %v", refused, tried)
	for sort, percent := range map[string]int{"edit": 50, "add": 40, "remove": 30, "move": 45, "reverse": 30} {
		if tried[sort] < 50 || refused[sort]*100 > percent*tried[sort] {
			t.Errorf("%s was refused %d of %d times, want at most %d %%", sort, refused[sort], tried[sort], percent)
		}
	}
}

// specialValues has a slice of samples for each type.
var specialValues = func() map[reflect.Type]any {
	all := map[reflect.Type]any{}
	for _, samples := range []any{
		[]bool{false, true}, []uint64{0, 1<<64 - 1}, []int8{-128, 0}, []float32{0, 0.1, 3e38}, []float64{0, 1e21, 1e6, -5e-324}, []*int{nil, new(0)},
		[]label{"", "<\"\\\x00\u2028😀"}, [][]byte{nil, {}, {0xff}}, []time.Time{{}, time.Unix(1e9, 5).UTC()}, []*big.Int{nil, big.NewInt(-7)},
		[]netip.Addr{netip.IPv6Loopback(), netip.IPv4Unspecified()}, []json.RawMessage{json.RawMessage(`{"b":[1],"a":null}`)},
		[]map[string]any{nil, {}, {"a": 1.5, "b": []any{nil, true, "x", map[string]any{"": 1e300}}}},
	} {
		all[reflect.TypeOf(samples).Elem()] = samples
	}
	return all
}()

type label string

// specialTypes returns fields and keys of all sorts, for drawType.
func specialTypes() (leaves []reflect.StructField, keys []reflect.Type) {
	for of := range specialValues {
		for _, tag := range []reflect.StructTag{"", `json:",string"`, `json:",omitzero"`} {
			leaves = append(leaves, reflect.StructField{Type: of, Tag: tag})
		}
	}
	slices.SortStableFunc(leaves, func(a, b reflect.StructField) int { return strings.Compare(a.Type.String(), b.Type.String()) })
	return leaves, []reflect.Type{reflect.TypeFor[label](), reflect.TypeFor[uint64](), reflect.TypeFor[int8](), reflect.TypeFor[netip.Addr]()}
}

func TestTheCodecAgreesWithPackageJSON(t *testing.T) {
	leaves, keys := specialTypes()
	for seed := range await.Scale[uint64](50, 500) {
		r := rand.New(rand.NewPCG(seed, 0))
		v := reflect.New(drawType(r, leaves, keys, -1)).Elem()
		fill(r, v, false)
		s, ours := encodeAny(t, v, encoder{verifies: true})
		theirs, err := json.Marshal(v.Interface())
		if err != nil || checkText(s, theirs) != nil || checkText(s, ours) != nil {
			t.Fatalf("seed %d: %s is refused: %v, %v", seed, theirs, err, checkText(s, theirs))
		}
		_, again := encodeAny(t, decodeAny(t, v.Type(), theirs), encoder{})
		if !reflect.DeepEqual(decodeAny(t, v.Type(), ours).Interface(), v.Interface()) || !bytes.Equal(again, ours) {
			t.Errorf("seed %d:\nours   %s\ntheirs %s", seed, ours, theirs)
		}
	}
}

// A text that is accepted from outside is stored with the meaning that it had, and no text breaks the walk through it.
func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"id":1, "Lines":[{"sku":"\ud83d\ude00"}],"ByID":{"01":[true]},"Next":{"Huge":5},"ByName":{"a\"":null}}`))
	f.Add([]byte(`[{"a":[]},"x",1e3]`))
	f.Fuzz(func(t *testing.T, text []byte) {
		c := For[everything]()
		c.Footprint(text)
		if json.Valid(text) && !bytes.Equal(parse(text).text, bytes.TrimSpace(text)) {
			t.Errorf("%s is parsed as %s", text, parse(text).text)
		}
		if stored, err := c.Parse(text); err == nil {
			if again, err := c.Parse(stored); !bytes.Equal(again, stored) {
				t.Errorf("%s is stored as %s, and then as %s: %v", text, stored, again, err)
			}
		}
	})
}
