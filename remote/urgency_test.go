package remote

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
)

// burstMessages is how many messages a burst has in each class.
const burstMessages = 400

// On one connection the class Control has priority over Append, and Append over Default: the most urgent messages arrive first.
//
// QUIC serves a lower class whenever the writer of a higher one is between two writes. How often that happens is up to Go's scheduler,
// even in virtual time, so the test judges the median of several bursts.
func TestUrgentClassesComeFirst(t *testing.T) {
	const bursts = 5
	var appends, defaults [bursts]int
	for i := range bursts {
		inLab(t, func(t *testing.T, l *lab) { appends[i], defaults[i] = overtakenInBurst(t, l) })
	}
	slices.Sort(appends[:])
	slices.Sort(defaults[:])
	if appends[bursts/2] < burstMessages/4 {
		t.Errorf("all of Control is there, and %v of %d in Append are not", appends, burstMessages)
	}
	if defaults[bursts/2] < burstMessages/4 {
		t.Errorf("all of Append is there, and %v of %d in Default are not", defaults, burstMessages)
	}
}

// overtakenInBurst sends in three classes at once. It returns how many messages of Append are still on their way when all of Control
// have arrived, and how many of Default when all of Append have.
func overtakenInBurst(t *testing.T, l *lab) (appends, defaults int) {
	t.Helper()
	a, b := l.start(t, "10.0.0.1", 1, 1, withoutTCP), l.start(t, "10.0.0.2", 2, 1)
	ask(t, a, spawnEcho(t, b, "echo"), text("connect"))
	got := map[actors.Class]<-chan any{}
	for _, class := range []actors.Class{actors.Default, actors.Append, actors.Control} {
		got[class] = b.inboxOf(t, class.String())
	}
	for range burstMessages {
		for class := range got {
			actors.Send(class, a.Root, b.pid(class.String()), &wrapperspb.BytesValue{Value: make([]byte, 8<<10)})
		}
	}
	takeAll := func(class actors.Class) {
		for range burstMessages {
			take(t, got[class])
		}
	}
	takeAll(actors.Control)
	appends = burstMessages - len(got[actors.Append])
	takeAll(actors.Append)
	defaults = burstMessages - len(got[actors.Default])
	takeAll(actors.Default)
	return appends, defaults
}
