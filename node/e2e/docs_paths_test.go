//go:build long && unix

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// releasedPages are the pages to which the runbooks of the last release send operators.
// No released program prints the path of a page.
var releasedPages = []string{
	"docs/actors/changing-an-app.md",
	"docs/actors/crashes.md",
	"docs/cluster/compaction.md",
	"docs/operate/backup.md",
	"docs/operate/budgets.md",
	"docs/operate/inspect.md",
	"docs/operate/logs.md",
	"docs/operate/overload.md",
	"docs/operate/partitions.md",
	"docs/operate/recovery.md",
	"docs/operate/sign-in.md",
	"docs/operate/teams.md",
	"docs/operate/transactions.md",
	"docs/reference/backup-rules.md",
	"docs/reference/recovery-rules.md",
	"docs/workflows/failures.md",
}

// releasedAlerts link to the sections of these names in the runbooks of the main branch.
const releasedAlerts = `
RivvenActivitiesFailing RivvenActivitiesWaiting RivvenActorsFailing RivvenAppCrashes RivvenBackupDamaged
RivvenBackupFailing RivvenBackupSkew RivvenBudgetRunningOut RivvenCertificateExpires RivvenCommitsSlow
RivvenConsumerStuck RivvenDeadLetters RivvenDiskFull RivvenDiskSlow RivvenGroupsLeaderless RivvenGroupsUnderReplicated
RivvenGrowthRefused RivvenHandlerBlocked RivvenHealthUnknown RivvenIndexFailing RivvenKeysLocked RivvenKindUnserved
RivvenLeaderUnstable RivvenMessagesDropped RivvenMessagesFailing RivvenMoveLacksRoom RivvenMoveStuck RivvenNoLeader
RivvenNodeDown RivvenNodeIsolated RivvenNodeSlow RivvenOrdinaryActorsFailing RivvenOutboxStuck RivvenOverloaded
RivvenPartitionsLost RivvenPartitionsStuck RivvenProducerStopped RivvenProgramsConflict RivvenQueriesFailing
RivvenQueuesFull RivvenRemindersFailing RivvenReplicaHalted RivvenRequestsFailing RivvenRunsFailing
RivvenSnapshotsFailing RivvenSplitStuck RivvenStateDiffers RivvenTopicActorFailing RivvenTopicBelowMinimum
RivvenTopicCopyDamaged RivvenTopicDiskLow RivvenTopicEventsLost RivvenTopicExpiryWaits RivvenTopicOffline
RivvenTopicReplicaBehind RivvenTopicRetentionOff RivvenTopicUndeclared RivvenTransactionInDoubt RivvenTransactionsTorn
RivvenUniqueDuplicates RivvenUniqueMissing RivvenUniqueStale RivvenVersionsDiffer RivvenVotersMissing RivvenWipeOverdue
RivvenBackupShort RivvenKafkaGroupStopped RivvenCleanerStalled RivvenKafkaClientsRefused RivvenKafkaGroupFallsBehind
RivvenKafkaGroupsLimit RivvenKafkaNodeLimit RivvenTokensDiffer RivvenFileRefused RivvenLogDiskSlow
RivvenRecordsHidden RivvenLedgerSearching RivvenReadersHeldBack
RivvenTopicMinimumLow RivvenOrdinaryActorBlocked RivvenIssuerUnreachable
`

// checkPaths checks that the paths which the last release has given to its users still lead somewhere, and
// that the source names only pages that exist.
func checkPaths(t *testing.T) {
	root := repositoryRoot(t)
	for _, page := range releasedPages {
		if _, err := os.Stat(filepath.Join(root, page)); err != nil {
			t.Errorf("the runbooks of the last release link to %s: %v", page, err)
		}
	}
	sections := anchorsOf(t, filepath.Join(root, "node", "deploy", "runbooks.md"))
	for alert := range strings.FieldsSeq(releasedAlerts) {
		if !slices.Contains(sections, strings.ToLower(alert)) {
			t.Errorf("the runbooks have no section for the released alert %s", alert)
		}
	}
	paths := regexp.MustCompile(`\bdocs/[\w/.-]+\.md\b`)
	for _, file := range slices.Concat(sourceFiles(t, ".go"), sourceFiles(t, ".proto"), sourceFiles(t, ".yaml"), sourceFiles(t, ".js")) {
		if strings.HasPrefix(file, "node/e2e/docs_") {
			continue
		}
		for _, page := range paths.FindAllString(textOf(t, filepath.Join(root, file)), -1) {
			if _, err := os.Stat(filepath.Join(root, page)); err != nil {
				t.Errorf("%s names %s, which has moved or is gone", file, page)
			}
		}
	}
}
