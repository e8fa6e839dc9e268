package admin

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/zap"
	observed "go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/records"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const privateCause = "open /data/us.hush: broken"

// failForTeam returns what a team is told of an error, and what the node logs.
func failForTeam(err error) (answer string, logged *observed.ObservedLogs) {
	core, logged := observed.New(zap.DebugLevel)
	s := &Server{log: zap.New(core), metrics: actors.NoMetrics}
	failing := route{
		Spec:  &operation.Spec{Route: "GET /failing"},
		serve: func(http.ResponseWriter, *http.Request) error { return err },
	}
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/failing", nil)
	s.serve(w, withTeam(r, access.Principal{Name: "europe", Role: "kafka:produce=eu."}), failing)
	return w.Body.String(), logged
}

func TestLogHasTheCauseThatATeamIsNotTold(t *testing.T) {
	for _, err := range []error{
		errors.New(privateCause), &client.Error{Code: client.CodeUnavailable, Message: privateCause},
	} {
		answer, logged := failForTeam(err)
		if strings.Contains(answer, "hush") || logged.FilterField(zap.String("message", privateCause)).Len() != 1 {
			t.Errorf("the team gets %s, and the log has %v", answer, logged.All())
		}
	}
}

func TestTeamIsToldToRetryOnlyWhatCanPass(t *testing.T) {
	for code, want := range map[client.Code]string{
		client.CodeTooLarge:      "the original",
		client.CodeMediaType:     "the original",
		client.CodeLimitExceeded: "ask an operator",
		client.CodeUnsupported:   "ask an operator",
		client.CodeInternal:      "ask an operator",
		client.CodeBusy:          "try again",
		client.CodeTimeout:       "try again",
	} {
		answer, _ := failForTeam(&client.Error{Code: code, Message: "the original"})
		if !strings.Contains(answer, want) || want != "try again" && strings.Contains(answer, "try again") {
			t.Errorf("%s: %s, want %q", code, answer, want)
		}
	}
}

// halfBrokenLogs takes records only in partition 1.
type halfBrokenLogs struct{ records.Logs }

func (halfBrokenLogs) Partitioner(context.Context, string) (func([]byte) uint32, error) {
	return func(key []byte) uint32 { return uint32(len(key)) }, nil
}

func (halfBrokenLogs) AppendRecords(_ context.Context, _ string, number uint32, _ *topiclog.Stamp,
	_ ...topiclog.Record) (topiclog.Cursor, error) {
	if number != 1 {
		return topiclog.Cursor{}, errors.New(privateCause)
	}
	return topiclog.Cursor{}, nil
}

func TestTeamLearnsWhichPartitionsHaveStoredItsWrite(t *testing.T) {
	_, err := records.New(halfBrokenLogs{}).Write(t.Context(), records.Topic{Partitions: 2}, []client.NewRecord{
		{KeyValue: client.NewKeyValue([]byte{}, []byte("tea"))},
		{KeyValue: client.NewKeyValue([]byte("k"), []byte("milk"))},
	})
	answer, _ := failForTeam(recordError(err))
	isUnknown := strings.Contains(answer, string(client.CodeUnknownOutcome))
	if !isUnknown || !strings.Contains(answer, "partitions [1] are stored") || strings.Contains(answer, "hush") {
		t.Errorf("the team gets %s", answer)
	}
}
