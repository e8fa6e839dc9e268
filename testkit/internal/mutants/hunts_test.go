package mutants_test

import (
	"bytes"
	"cmp"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// huntingTests lists the hunts that are tests of their own. A hunt can also name its test. Every other is a subtest of TestHunt.
var huntingTests = map[string]string{
	"bank":         "TestBank",
	"calls":        "TestDurable",
	"checkpoints":  "TestCheckpoints",
	"consumers":    "TestConsumers",
	"decisions":    "TestLostDecisions",
	"expiry":       "TestExpiryAcrossChains",
	"fills":        "TestFills",
	"gaps":         "TestGaps",
	"handovers":    "TestHandovers",
	"holds":        "TestTransactionsWaitForAHold",
	"indexes":      "TestIndexes",
	"logbackups":   "TestLogBackups",
	"ordinary":     "TestOrdinary",
	"overload":     "TestOverload",
	"points":       "TestRestorePoints",
	"queues":       "TestQueues",
	"random":       "TestCluster",
	"splits":       "TestSplits",
	"topics":       "TestTopics",
	"transactions": "TestTransactions",
	"work":         "TestWork",

	"brokenrestart":  "TestRestartWithABrokenDiskMendsLikeADeath",
	"brokensurvivor": "TestLowerFactorBesideABrokenDiskKeepsAGoodCopy",
	"cancelledmove":  "TestCancelledMoveKeepsThreeCopiesInSync",
	"deadsurvivor":   "TestLowerFactorAfterAnUnnoticedDeathKeepsAGoodCopy",

	"../ringactor/topic/flaws":    "TestFlawedCopiesAreSecondChoice",
	"../ringactor/topic/full":     "TestLeadersAreNotBalancedAmongFullDisks",
	"../ringactor/topic/rollcall": "TestCopiesStayUntilTheRollCallIsAnswered",

	"../ringactor/topiclog/catchup":  "TestCatchingUpTakesWhatLiveTrafficLeaves",
	"../ringactor/topiclog/damage":   "TestDamagedCopyIsMendedInPlace",
	"../ringactor/topiclog/deletion": "TestCursorOfADeletedTopicIsLost",
	"../ringactor/topiclog/errors":   "TestErrorsSayWhetherEventsMayBeStored",
	"../ringactor/topiclog/expiry":   "TestOnlyAcknowledgedEventsExpire",
	"../ringactor/topiclog/flood":    "TestFloodIsRefusedAndSparesOtherPartitions",
	"../ringactor/topiclog/idle":     "TestIdleLogsHaveNoMessagesAndNoTimers",
	"../ringactor/topiclog/loss":     "TestCursorAfterAnAcceptedLossIsLost",
	"../ringactor/topiclog/probe":    "TestLastFrameIsSentAgainIfItWasLost",
	"../ringactor/topiclog/repeat":   "TestRepeatWaitsForTheWatermark",
	"../ringactor/topiclog/window":   "TestRepeatBeyondTheWindowIsUnknown",

	"scenarios/bucket":    "TestBudgetComesBeforeRestorePoints",
	"scenarios/erase":     "TestScenarioKeysAreErasedThroughASplitAndAFailover",
	"scenarios/idle":      "TestIdlePartitionsUploadAlmostNothing",
	"scenarios/limits":    "TestScenarioLimitHoldsThroughPlannedMoves",
	"scenarios/locks":     "TestScenarioADecisionOvertakesAFullInbox",
	"scenarios/losses":    "TestLossesInTheBucketAreReportedAndHealed",
	"scenarios/room":      "TestSplitsAtTheBudget",
	"scenarios/settings":  "TestRollingRestartsChangeTheBackups",
	"scenarios/successor": "TestScenarioWaitingCallMissesTheNextKindOfItsName",
}

// testOf returns the test that a hunt runs.
func testOf(hunt string) string {
	if name := path.Base(hunt); strings.HasPrefix(name, "Test") {
		return strings.Replace(name, ":", "/", 1)
	}
	return cmp.Or(huntingTests[hunt], "TestHunt/"+path.Base(hunt))
}

// packageOf returns the package that contains the test of a hunt.
func packageOf(hunt string) string {
	folder, _ := path.Split(hunt)
	if folder == "" || folder == "scenarios/" {
		folder = path.Join("internal", cmp.Or(folder, "worlds"))
	}
	return "./" + path.Join("testkit", folder)
}

// usesKit is false for a test in an internal package, which the kit itself may import. Such a hunt has no seeds.
// The groups of Kafka's clients are an exception, because only a test below node/ can reach them. Their server runs outside the kit.
// Raft's own tests have a world of their own.
func usesKit(hunt string) bool {
	withoutKit := []string{
		"../node/kafka", "../raftactor", "../raftactor/applier", "../ringactor/metadata", "../ringactor/topiclog/consumer",
	}
	if slices.Contains(withoutKit, path.Dir(hunt)) {
		return false
	}
	return !strings.Contains(hunt, "/internal/") || strings.Contains(hunt, "/kafkagroups/")
}

func TestEveryHuntExists(t *testing.T) {
	sources := map[string][]byte{} // of the tests, by package
	for _, m := range readAll(t) {
		pkg := packageOf(m.Hunt)
		if sources[pkg] == nil {
			sources[pkg] = readTests(t, filepath.Join("..", "..", "..", pkg))
		}
		name := testOf(m.Hunt)
		declaration := `t.Run("` + path.Base(name) + `", `
		if !strings.Contains(name, "/") {
			declaration = "func " + name + "("
		} else if row, isRow := strings.CutPrefix(name, "TestWorkloads/"); isRow {
			declaration = `"` + row + `"`
		}
		if !bytes.Contains(sources[pkg], []byte(declaration)) {
			t.Errorf("mutant %s: %s has no test %s", m.Name, pkg, testOf(m.Hunt))
		}
	}
}

func readTests(t *testing.T, dir string) (all []byte) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, source...)
	}
	return all
}
