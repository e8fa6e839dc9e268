package leader

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

var (
	causeActivitiesWaiting = finding.ActivitiesWaiting.Cause
	causeActivitiesFailing = finding.ActivitiesFailing.Cause
	causeMessagesFailing   = finding.MessagesFailing.Cause
	causeDeadLetters       = finding.DeadLetters.Cause
	causeOutboxStuck       = finding.OutboxStuck.Cause
	causeRemindersFailing  = finding.RemindersFailing.Cause
)

func TestParkedRunsAreReportedAsSuch(t *testing.T) {
	f := findings{shared: &shared{}}
	f.p.Group.Kind, f.p.Settings.Workflow.Resume = "flow", "go.flow.Resume"
	for name, want := range map[protoreflect.FullName]string{"go.flow.Resume": "runs list flow --phase parked", "go.flow.Start": "kinds drop flow"} {
		if p := f.messageProblem(lasting{1, &messages.Pending{Message: settings.Named(name, nil)}}); !strings.Contains(p.NextStep, want) {
			t.Errorf("for %s the problem is %+v, want %q", name, p, want)
		}
	}
}
