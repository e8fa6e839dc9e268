//go:build long

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"
)

// slowSplits returns an overlay for go build, with which a split copies few records at a time, and pauses
// after each step. Some thousand accounts then take as long as a large state does, however fast the machine
// is. One caller adds records more slowly than that.
func slowSplits(t *testing.T) string {
	t.Helper()
	dir, replaced := t.TempDir(), map[string]string{}
	for _, edit := range []struct{ file, pattern, with string }{
		{"replication/split/walk.go", `stepRecords += \d+`, "stepRecords = 16"},
		{"serving/leader/split_fill.go", `s\.afterRest\(sentAt, copyRest\)`, "max(${0}, sentAt+30*time.Millisecond)"},
	} {
		source, err := filepath.Abs("../../ringactor/internal/durable/" + edit.file)
		if err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(source)
		pattern := regexp.MustCompile(edit.pattern)
		if !pattern.Match(text) {
			t.Fatalf("%s lacks %s: %v", source, pattern, err)
		}
		replaced[source] = filepath.Join(dir, filepath.Base(source))
		writeFile(t, replaced[source], pattern.ReplaceAll(text, []byte(edit.with)))
	}
	text, err := json.Marshal(map[string]map[string]string{"Replace": replaced})
	if err != nil {
		t.Fatal(err)
	}
	overlay := filepath.Join(dir, "overlay.json")
	writeFile(t, overlay, text)
	return overlay
}

// splitForLong splits under load, with more and more accounts, until one split has outlasted so many
// points. If a point made the copy begin again, such a split would never end.
func (b *savedBank) splitForLong(points float64) {
	first, random := b.members[0], rand.New(rand.NewPCG(b.seed, exampleCallers+1))
	api := first.client()
	written := func() (sum float64) {
		for _, m := range b.members {
			sum += m.metric(b.t.Context(), "rivven_backup_points_total")
		}
		return sum
	}
	for accounts, outlasted := 15_000, 0.0; outlasted < points; accounts *= 3 {
		b.openEmpty(accounts)
		b.command(first, "kinds", "split", "account", "--partition", "0")
		before := written()
		b.until("the split ends", 2*patience, func(ctx context.Context) error {
			if err := b.transfer(random); err != nil {
				b.t.Fatal(err)
			}
			kind, err := api.Kind(ctx, "account")
			if err == nil && kind.Splitting > 0 {
				err = fmt.Errorf("it has outlasted %.0f points", written()-before)
			}
			return err
		})
		outlasted = written() - before
		b.t.Logf("with %d more accounts, a split outlasts %.0f points", accounts, outlasted)
	}
}

// openEmpty imports accounts without money.
func (b *savedBank) openEmpty(count int) {
	var lines bytes.Buffer
	for i := range count {
		fmt.Fprintf(&lines, `{"key": "c-%d-%d", "state": {"value": {"open": true}}}`+"\n", count, i)
	}
	writeFile(b.t, filepath.Join(b.dir, "empty.jsonl"), lines.Bytes())
	b.until("the accounts are imported", patience, func(context.Context) error {
		if out, err := b.try(b.members[0], "kinds", "import", "account", "empty.jsonl", "--existing", "skip"); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	b.opened = append(b.opened, slices.Repeat([]time.Time{time.Now()}, count)...)
}
