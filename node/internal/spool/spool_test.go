package spool

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

type counter struct{ atomic.Uint64 }

func (c *counter) Add(n uint64) { c.Uint64.Add(n) }

func jsonLog(w io.Writer) *zap.Logger {
	return zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), zapcore.AddSync(w), zap.InfoLevel))
}

func TestABlockedOutputLosesOnlyWhatHasNoRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, dropped, release := &Queue{}, &counter{}, make(chan struct{})
		q.CountIn(dropped)
		var written []int
		for i := range 10 {
			q.Write(maxBytes/4-overheadBytes, func() {
				<-release
				written = append(written, i)
			})
		}
		q.Flush()
		close(release)
		synctest.Wait()
		q.Write(0, func() { written = append(written, 10) })
		if !slices.Equal(written, []int{0, 1, 2, 3, 10}) || dropped.Load() != 6 {
			t.Errorf("written %v, and dropped %d", written, dropped.Load())
		}
	})
}

func TestASlowOutputTakesOnlyItsShareOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lines, pause = 1000, 10 * time.Millisecond
		q, began := &Queue{}, time.Now()
		for range lines {
			q.Write(0, func() { <-time.After(pause / 2) })
			<-time.After(pause)
		}
		if all := time.Since(began); all-lines*pause > maxWait+all/waitShare {
			t.Errorf("the caller has waited for %v of %v", all-lines*pause, all)
		}
	})
}

func TestALineKeepsTheValuesOfItsMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var outputs [2]bytes.Buffer
		zapped, first := Zap(jsonLog(&outputs[0]))
		standard, second := Slog(slog.New(slog.NewJSONHandler(&outputs[1], nil)))
		release := make(chan struct{})
		first.add(0, func() { <-release })
		second.add(0, func() { <-release })
		counts, names, err := map[string]int{"a": 1}, []string{"old"}, errors.New("down")
		zapped.With(zap.Int("id", 7)).Info("", zap.Dict("in", zap.Any("counts", counts)), zap.Strings("names", names), zap.Error(err))
		standard.With("id", 7).Info("", slog.Group("in", "counts", counts), "names", names, "error", err)
		counts["a"], names[0] = 2, "new"
		close(release)
		synctest.Wait()
		for _, out := range outputs {
			if !strings.Contains(out.String(), `"id":7,"in":{"counts":{"a":1}},"names":["old"],"error":"down"}`) {
				t.Errorf("got %s", &out)
			}
		}
	})
}

func TestWritesThatFailAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		r.Close()
		dropped := &counter{}
		log, q := Zap(jsonLog(w))
		q.CountIn(dropped)
		log.Info("lost")
		q.Write(0, func() { panic("broken") })
		if dropped.Load() != 2 {
			t.Errorf("counted %d, want 2", dropped.Load())
		}
	})
}

type password string

func (password) String() string { return "hidden" }

func TestATextLogShowsWhatStringReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		log, _ := Slog(slog.New(slog.NewTextHandler(&out, nil)))
		log.Info("", "password", password("secret"), "at", (*time.Time)(nil))
		if !strings.HasSuffix(out.String(), "password=hidden at=<nil>\n") {
			t.Errorf("got %s", &out)
		}
	})
}
