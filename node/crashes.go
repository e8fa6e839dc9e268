package node

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	runtimemetrics "runtime/metrics"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/swimactor/swim"
)

// tagCrashes is the tag of a member that has the announcement of its crashes.Guard.
const tagCrashes = "crash-notes"

// WithAppPaused starts a node that runs none of its kinds' code: no handlers, activities, actors, consumers or state
// machines. It keeps its replicas of durable kinds and of logs in topiclog.Files, and answers operators. Requests to the keys
// that it leads fail with ErrUnavailable, and messages, reminders and activities wait.
func WithAppPaused() Option { return func(o *options) { o.paused = true } }

// crashMonitor connects the node's crashes.Guard with time, the membership and the status.
type crashMonitor struct {
	node     *Node
	guard    *crashes.Guard // nil if the node has none
	ticking  bool
	reported crashes.Status
}

type crashTick struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (*crashTick) IgnoreDeadLetterLogging() {}

// openCrashNotes runs before any actor that looks for the guard.
func (r *root) openCrashNotes(ctx actor.Context) error {
	n, file := r.node, r.storage.crashNotes
	if len(n.opts.kinds) == 0 {
		file = nil
	}
	r.crashes.node = n
	if file != nil || n.opts.paused {
		r.crashes.guard = crashes.Open(crashes.Config{
			Env: n.system.Env(), Log: n.system.Log().Named("crashes"), Metrics: n.system.Metrics(), File: file, Paused: n.opts.paused,
		})
	}
	n.system.Extensions.Register(r.crashes.guard)
	if n.opts.paused {
		r.log.Warn("the app's code is paused on this node")
		actors.ReportProblem(ctx.ActorSystem(), actors.Problem{
			Cause:    string(client.CauseAppPaused),
			Message:  "the app's code is paused, so the partitions that this node leads serve no key",
			NextStep: "drop the work that must not run, or deploy a fix; then restart the node without --pause-app",
		})
	}
	return nil
}

// announce returns the tags with the guard's announcement. If they have little room, it names fewer pieces.
func (c *crashMonitor) announce(tags map[string]string) map[string]string {
	if c.guard == nil {
		return tags
	}
	tags = maps.Clone(tags)
	for pieces := crashes.MaxAnnounced; pieces > 0; pieces /= 2 {
		tags[tagCrashes] = c.guard.Announcement(pieces)
		if tags[tagCrashes] != "" && swim.ValidateTags(tags) == nil {
			return tags
		}
	}
	delete(tags, tagCrashes)
	return tags
}

func (c *crashMonitor) hear(ctx actor.Context, m *membership.Member) {
	if c.guard == nil {
		return
	}
	if m.GetNodeId() != c.node.cfg.ID {
		c.guard.Hear(m.GetNodeId(), m.GetGeneration(), m.GetTags()[tagCrashes])
	}
	c.schedule(ctx)
}

func (c *crashMonitor) schedule(ctx actor.Context) {
	if !c.ticking && c.guard.Alert() {
		c.ticking = true
		c.node.system.Env().After(crashes.TickEvery, ctx.Self(), &crashTick{})
	}
}

// tick takes the node's tags from self, because the app may have changed them. self is nil if they must stay.
func (c *crashMonitor) tick(ctx actor.Context, self *membership.Member) {
	c.ticking = false
	if status := c.guard.Tick(); status != c.reported {
		c.reported = status
		actors.ReportProblem(ctx.ActorSystem(), crashProblem(status))
	}
	if self != nil && c.guard.Changed() {
		owns := func(tag string) bool { return tag == tagCrashes }
		ctx.Send(c.node.swimPID(), &nodeview.ReplaceTags{Owns: owns, Tags: c.announce(self.GetTags())})
	}
	c.schedule(ctx)
}

func crashProblem(s crashes.Status) actors.Problem {
	p := actors.Problem{Cause: string(client.CauseAppCrashes)}
	switch {
	case s.SetAside.What != "":
		p.Message, p.Private = "work was set aside, because processes kept dying while it ran: "+s.SetAside.What, fmt.Sprintf("key %.100q", s.SetAside.Key)
		p.NextStep = `find the cause in the output of the processes that died, and deploy a fix; "rivven-node kinds pending KIND --stuck" shows what waits for you to retry or drop it`
	case s.Suspect.What != "":
		p.Message, p.Private = "processes have died repeatedly, and activities wait while this work is tried alone: "+s.Suspect.What, fmt.Sprintf("key %.100q", s.Suspect.Key)
		p.NextStep = "wait, because the work is set aside if it is the cause; the output of the processes that died says why they did"
	}
	return p
}

func (r *root) closeCrashNotes() error {
	var err error
	if r.crashes.guard != nil {
		err = r.crashes.guard.Close()
	}
	if file, ok := r.storage.crashNotes.(io.Closer); ok {
		err = errors.Join(err, file.Close())
	}
	return err
}

// crashFile is the crashes.File in a data directory.
type crashFile struct {
	*os.File
	bootID string
}

func openCrashFile(path string, env actors.Env) (crashes.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600) //nolint:gosec // a path of the operator's own
	if err != nil {
		return nil, fmt.Errorf("open the crash notes: %w", err)
	}
	return crashFile{file, machineBoot(env) + " " + programVersion()}, nil
}

func (f crashFile) ReadAll() ([]byte, error) { return io.ReadAll(f.File) }
func (f crashFile) Clear() error             { return f.Truncate(0) }
func (f crashFile) BootID() string           { return f.bootID }

func (crashFile) Memory() uint64 {
	samples := []runtimemetrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	runtimemetrics.Read(samples)
	return samples[0].Value.Uint64() - samples[1].Value.Uint64()
}

// machineBoot returns Linux's boot id, or else the minute in which the machine started. Without a clock for that,
// a power failure counts like a kill.
func machineBoot(env actors.Env) string {
	if id, err := os.ReadFile("/proc/sys/kernel/random/boot_id"); err == nil {
		return strings.TrimSpace(string(id))
	}
	if !live.BootClock {
		return ""
	}
	return env.Now().Add(-env.Boot()).UTC().Truncate(time.Minute).Format(time.RFC3339)
}

// programVersion changes when the executable is replaced. The new one gets another chance at all work.
func programVersion() string {
	path, err := os.Executable()
	if err != nil {
		return ""
	}
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano())
}
