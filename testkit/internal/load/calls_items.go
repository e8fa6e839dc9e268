package load

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

const (
	notesName = "notes"
	bulkName  = "bulk"
	// bulkItems is more than two entries remove after a clear.
	bulkItems = 1100
)

var (
	notes = ringactor.Items[string, *wrapperspb.StringValue](notesName)
	bulk  = ringactor.Items[uint64, *emptypb.Empty](bulkName)

	noteNames = [...]string{"\x00", "a", "a\x00", "я"} // in their order
)

// items is the model of the items of a key.
type items struct {
	notes [len(noteNames)]string // "" where there is none
	bulk  int                    // how many: their names are 1, 2, …
}

func (i items) String() string { return fmt.Sprintf("notes %q and %d in bulk", i.notes, i.bulk) }

// itemChange changes the items of a turn in the product, and in the model.
type itemChange func(api *ringactor.Turn, t *turn)

func changing(name string, change itemChange) action {
	return action{name, func(t *turn) { t.itemChanges = append(t.itemChanges, change) }}
}

// withItems may add changes of items to an action.
func (c *Calls) withItems(a action) action {
	for a.name != ping.name && c.itemRand.Float64() < c.itemShare {
		a = both(a, c.drawItemChange())
	}
	return a
}

func (c *Calls) drawItemChange() action {
	i := c.itemRand.IntN(len(noteNames))
	switch n := c.itemRand.IntN(12); {
	case n < 2:
		return changing(fmt.Sprint("delete note ", i), func(api *ringactor.Turn, t *turn) {
			notes.Delete(api, noteNames[i])
			t.items.notes[i] = ""
		})
	case n == 2:
		return changing("clear notes", func(api *ringactor.Turn, t *turn) {
			notes.Clear(api)
			clear(t.items.notes[:])
		})
	case n == 3:
		return changing("clear bulk", func(api *ringactor.Turn, t *turn) {
			bulk.Clear(api)
			t.items.bulk = 0
		})
	case n < 6:
		count := 1
		if n == 5 && c.bulksLeft > 0 {
			c.bulksLeft--
			count = bulkItems
		}
		return changing(fmt.Sprint("append ", count), func(api *ringactor.Turn, t *turn) {
			for range count {
				t.items.bulk++
				bulk.Put(api, uint64(t.items.bulk), nil)
			}
		})
	}
	return changing(fmt.Sprint("put note ", i), func(api *ringactor.Turn, t *turn) {
		notes.Put(api, noteNames[i], wrapperspb.String(t.mark()))
		t.items.notes[i] = t.mark()
	})
}

// readItems returns the items that a turn sees. All ways to read them must agree.
func (c *Calls) readItems(api *ringactor.Turn) (seen items) {
	var want, forward, backward []string
	for i, name := range noteNames {
		if note, ok := notes.Get(api, name); ok {
			seen.notes[i] = note.GetValue()
			want = append(want, name+note.GetValue())
		}
	}
	for name, note := range notes.All(api) {
		forward = append(forward, name+note.GetValue())
	}
	for name, note := range notes.Backward(api) {
		backward = append([]string{name + note.GetValue()}, backward...)
	}
	for last := range bulk.Backward(api) {
		seen.bulk = int(last)
		break
	}
	got := [...]string{strings.Join(forward, ","), strings.Join(backward, ",")}
	if text := strings.Join(want, ","); got != [...]string{text, text} || notes.Len(api) != len(want) || bulk.Len(api) != seen.bulk {
		c.world.Fail(wholeItems, "key %.40q has %v, its ranges are %q, and its lengths %d and %d", api.Key(), seen, got, notes.Len(api), bulk.Len(api))
	}
	return seen
}

// changeItems asks the product for a turn's changes, which the turn must see.
func (c *Calls) changeItems(api *ringactor.Turn, t *turn) {
	if len(t.itemChanges) == 0 {
		return
	}
	for _, change := range t.itemChanges {
		change(api, t)
	}
	if got := c.readItems(api); got != t.items {
		c.world.Fail(wholeItems, "turn %d (%s) has written %v, and reads %v", t.number, t.message.name, t.items, got)
	}
}

// savedItems returns the items of a key in a partition of a backup.
func savedItems(saved durable.State, key string) (out items, _ error) {
	for name, encoded := range saved.Items(key, notesName) {
		note, i := &wrapperspb.StringValue{}, slices.Index(noteNames[:], name)
		if err := proto.Unmarshal(encoded, note); err != nil || i < 0 {
			return out, fmt.Errorf("key %.40q has the note %q with %x, which nobody has written", key, name, encoded)
		}
		out.notes[i] = note.GetValue()
	}
	for range saved.Items(key, bulkName) {
		out.bulk++
	}
	return out, nil
}
