package wipe

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// The worker visits the files often at first, and less often the longer nothing finishes.
	visitMin, visitMax = 100 * time.Millisecond, time.Second
	// reportInterval is the least time between two reports that only say what the node waits for.
	reportInterval = 5 * time.Second
)

// worker does this node's part of a pass. It stores nothing but its report, so it begins the pass again after a restart.
type worker struct {
	*local
	replicas replicas
	shared   sharedWipe
	reported report
	passes   actors.Counter
}

// sharedWipe is a wipe of the files that all groups of the node share. It removes only what was dead when it began, so it
// records the circumstances, and begins again when these change.
type sharedWipe struct {
	request  *wiping.Node // nil until it begins
	early    bool         // some replicas weren't wiped yet
	setAside []string
	done     bool
}

func newWorker(l *local) worker {
	return worker{local: l, replicas: replicas{local: l}, passes: l.system.Metrics().Counter("rivven_wipe_passes_total", "Passes of wipes that this node has finished. A wipe usually takes two.")}
}

// work returns when the node has reported the end of the pass, or the pass is no longer wanted.
func (w *worker) work(ctx context.Context, p pass, scope wiping.Scope) {
	env := w.system.Env()
	began := env.Boot()
	reportedAt := began
	w.replicas.begin(p, scope)
	w.shared = sharedWipe{}
	for {
		r := report{pass: p, Backups: w.Backups}
		r.Waits, r.NeedsOperator = w.visit(ctx, env.Boot()-began >= w.Within/4)
		r.Rewrote, r.Stalled = w.replicas.rewrote, r.Waits != "" && !w.replicas.busy && w.shared.done
		if r != w.reported && (r.Waits == "" || r.NeedsOperator || env.Boot()-reportedAt >= reportInterval) {
			w.send(ctx, r)
			reportedAt = env.Boot()
		}
		if w.reported.finishes(p) {
			w.passes.Add(1)
			return
		}
		pause := min(max((env.Boot()-w.replicas.progressAt)/16, visitMin), visitMax)
		if live.Sleep(ctx, w.system.ActorSystem, pause) != nil {
			return
		}
		if n, _, err := w.cluster.stale().note(ctx); err == nil && n.pass() != p {
			return
		}
	}
}

// send leaves w.reported as it is after an error, so the report is repeated.
func (w *worker) send(ctx context.Context, r report) {
	value, _ := json.Marshal(r) // it has only strings, numbers and truth values
	if err := w.cluster.Propose(ctx, &metadata.SetConfig{Key: reportKey(w.NodeID), Value: value}); err == nil {
		w.reported = r
	}
}

// visit drives all unfinished work, and returns what the node waits for. If the pass is late, the shared files get a
// wipe ahead of their turn, so that one stuck replica doesn't keep the data of all others there.
func (w *worker) visit(ctx context.Context, late bool) (waits string, needsOperator bool) {
	waits, setAside := w.replicas.visit(ctx)
	switch {
	case waits != "" && late:
		w.wipeShared(ctx, true, nil)
	case waits != "":
		w.shared = sharedWipe{}
	default:
		waits = w.wipeShared(ctx, false, setAside)
	}
	switch {
	case waits != "":
		return waits, false
	case len(setAside) > 0:
		return fmt.Sprintf(`a repair has set aside its copy of group %s: delete that with "rivven-node repair purge"`, firstOf(setAside)), true
	case w.DataDir == nil:
		return "", false
	}
	switch archives, strays, err := unwipedFiles(w.DataDir, w.replicas.byGroup); {
	case err != nil:
		return "it can't list its data directory: " + err.Error(), false
	case len(strays) > 0:
		return fmt.Sprintf("its data directory still has %s: delete that unless it is being written", firstOf(strays)), false
	case len(archives) > 0:
		return fmt.Sprintf("its data directory has an earlier state in %s: delete that", firstOf(archives)), true
	}
	return "", false
}

func (w *worker) wipeShared(ctx context.Context, early bool, setAside []string) (waits string) {
	if s := w.shared; s.request == nil || s.early != early || !slices.Equal(s.setAside, setAside) {
		w.shared = sharedWipe{request: &wiping.Node{Round: uint64(w.system.Env().Boot())}, early: early, setAside: setAside}
	}
	for _, name := range []string{actors.NameSnapshots, actors.NameStore} {
		switch progress, err := ask[*wiping.Progress](ctx, w.local, name, w.shared.request, answerTimeout); {
		case err != nil:
			waits = "its disk doesn't answer"
		case !progress.Done:
			waits = "its shared files aren't wiped yet: " + progress.Waits
		}
	}
	w.shared.done = waits == ""
	return waits
}

func firstOf(texts []string) string {
	if len(texts) == 1 {
		return texts[0]
	}
	return fmt.Sprintf("%s (and %d more)", texts[0], len(texts)-1)
}
