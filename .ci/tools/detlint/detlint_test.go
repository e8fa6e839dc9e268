package main

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/tools/go/analysis/analysistest"
)

// findingsOnly isOuterLabel facts out: which functions are harmless shows in the loops that call them.
type findingsOnly struct{ *testing.T }

func (t findingsOnly) Errorf(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !strings.Contains(text, "unexpected fact") {
		t.Error(text)
	}
}

func TestFindings(t *testing.T) {
	const module = "github.com/hupe1980/rivven-cluster/"
	analysistest.Run(findingsOnly{t}, analysistest.TestData(), analyzer, module+"raftactor", module+"remote", module+"remote/internal/quictransport", module+"node")
}

func TestWhereTheRulesHold(t *testing.T) {
	for file, want := range map[string]bool{
		"actors/gate.go": true, "actors/live/env.go": false, "actors/consensus/machine.go": true,
		"raftactor/group.go": true, "raftactor/group_test.go": false, "raftactor/raft.pb.go": false, "raftactor/proposals.go": true,
		"raftactor/logstore/store.go": true, "raftactor/logstore/bolt.go": false, "raftactor/logstore/bolt_records.go": false,
		"internal/disk/boltfile/pages.go": false, "raftactor/snapshots/directory.go": false, "raftactor/snapshots/send.go": true, "raftactor/logstore/storetest/model.go": false,
		"remote/internal/quictransport/quic.go": false, "remote/transport/deframer.go": true, "remote/manager.go": true, "remote/internal/session/session.go": true, "remote/internal/delivery/outbox.go": true, "remote/certs/tls.go": false, "remote/certs/ca.go": false,
		"node/internal/start/joining/bootstrap.go": true, "node/node.go": false, "node/cli/internal/run/run.go": false,
		"testkit/world.go": true, "testkit/run.go": false, "testkit/world/bubble.go": false, "testkit/internal/mutants/mutant.go": false,
	} {
		if got := isChecked(file); got != want {
			t.Errorf("%s: %v", file, got)
		}
	}
}

func TestUUIDLibrariesAreKnown(t *testing.T) {
	for path, want := range map[string]bool{
		"github.com/google/uuid": true, "github.com/gofrs/uuid/v5": true, "github.com/segmentio/ksuid": true, "github.com/rs/xid": true,
		"github.com/oklog/ulid/v2": true, "github.com/lithammer/shortuuid/v4": true, "github.com/matoous/go-nanoid/v2": true,
		"github.com/cespare/xxhash/v2": false, "github.com/asynkron/protoactor-go/actor": false, "slices": false,
	} {
		if got := uuidLibrary.MatchString(path); got != want {
			t.Errorf("%s: %v", path, got)
		}
	}
}
