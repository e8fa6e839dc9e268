package scenarios_test

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/await"
)

// TestHunt lists the scenarios with which package mutants looks for its bugs.
func TestHunt(t *testing.T) {
	await.Long(t)
	t.Run("repeats", func(t *testing.T) { testkit.Run(t, repeatsHunt()) })
	t.Run("locks", TestScenarioADecisionOvertakesAFullInbox)
	t.Run("erase", TestScenarioKeysAreErasedThroughASplitAndAFailover)
	t.Run("successor", TestScenarioWaitingCallMissesTheNextKindOfItsName)
	t.Run("bucket", TestBudgetComesBeforeRestorePoints)
	t.Run("losses", TestLossesInTheBucketAreReportedAndHealed)
	t.Run("settings", TestRollingRestartsChangeTheBackups)
	t.Run("idle", TestIdlePartitionsUploadAlmostNothing)
	t.Run("room", func(t *testing.T) { testkit.Run(t, testkit.Scenario{Vary: varyRoom}) })
	t.Run("backlogs", func(t *testing.T) { testkit.Run(t, backlogsHunt()) })
	t.Run("limits", func(t *testing.T) { testkit.Run(t, limitsHunt()) })
}
