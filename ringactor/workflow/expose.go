package workflow

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Expose lets clients send Start, Execute, Result, Status, Steps, Cancel, Kill, Retry and the workflow's own messages
// to a run: through ringactor.Handler, the admin API and ringactor.Via. Without it or [ExposeOnly], only the role admin can.
func Expose() Option { return Option{func(d *definition) { d.exposed.all = true }} }

// ExposeOnly is [Expose] for some messages:
//
//	workflow.ExposeOnly("Start", "Result", "Approve")
//
// A name is one of the messages that Expose lists, or the name of a signal, a query or an update. Several of these
// options add up, also with Expose. A node refuses to start if a name is unknown.
//
// Three further names are not part of Expose. "Schedule" lets clients set and steer schedules. "_Start" lets them start
// runs through [Workflow.Using] and [Workflow.OrStart], and so replace a run that has ended. "_Rewind" lets them use
// [Handle.Rewind] and its preview, and so repeat an activity that has succeeded.
func ExposeOnly(names ...string) Option {
	return Option{func(d *definition) { d.exposed.names = append(d.exposed.names, names...) }}
}

// exposure lists the messages that callers who aren't operators may send.
type exposure struct {
	all   bool
	names []string
}

const scheduleExposure = "Schedule"

var builtInExposures = []string{stored.StartName, startPrefix, stored.ExecuteName, "Result", "Status", "Steps", stored.CancelName, stored.KillName, retryName, rewindName, scheduleExposure}

func (e exposure) isPrivate() bool { return !e.all && len(e.names) == 0 }

func (e exposure) has(name string) bool {
	return e.all && name != scheduleExposure && name != startPrefix && name != rewindName || slices.Contains(e.names, name)
}

func (d *definition) offer(message protoreflect.FullName) settings.Offer {
	name, isForRun := strings.CutPrefix(string(message.Name()), settings.ForRun)
	o := settings.Offer{Name: name, OnlyFromGo: isForRun, Sort: d.sortOf(name), IsRead: name == "Status" || name == "Steps" || d.queries[name] != nil}
	switch carried, isStart := strings.CutPrefix(name, startPrefix+"_"); {
	case message == plain.Name(d.kind.Name, stored.AwaitName):
		o.Name, o.OnlyFromGo = "Result", true
	case message == plain.Name(d.kind.Name, scheduleExposure):
		o.OnlyFromGo = true
	case name == previewRewindName:
		o.Name, o.IsRead = rewindName, true
	case name == planName || strings.HasPrefix(name, settings.Planned): // only for operators
		return o
	case isStart && d.exposed.has(startPrefix):
		o.Name, o.Sort = carried, d.sortOf(carried)
	case isStart:
		o.Name, o.Sort = startPrefix, d.sortOf(carried)
	}
	o.ForCallers = d.exposed.has(o.Name)
	return o
}

func (d *definition) sortOf(name string) settings.MessageSort {
	switch {
	case d.signals[name] != nil:
		return settings.Signal
	case d.queries[name] != nil:
		return settings.Query
	case d.updates[name] != nil:
		return settings.Update
	}
	return ""
}

func (d *definition) checkExposure() error {
	known := slices.Concat(builtInExposures, slices.Sorted(maps.Keys(d.signals)), slices.Sorted(maps.Keys(d.queries)), slices.Sorted(maps.Keys(d.updates)))
	for _, name := range d.exposed.names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("ExposeOnly names %.100q, which is none of the workflow's messages: %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}
