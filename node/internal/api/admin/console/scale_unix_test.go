//go:build long && unix

package console_test

import (
	"fmt"
	"io"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

const manyTopics, manyGroups = 2000, 1000

func topicName(i int) string { return fmt.Sprintf("us.topic-%04d.v7", i) }

// TestManyTopicsAndGroupsInBrowser logs what each answer costs, for docs/performance.md.
func TestManyTopicsAndGroupsInBrowser(t *testing.T) {
	u, shop := newUser(t), shoptest.StartWithTeams(t)
	fanout.Wait(manyTopics, 32, func(i int) error {
		shop.NewTopic(topicName(i), 1+i%1000/10)
		return nil
	})
	fanout.Wait(manyGroups, 32, func(i int) error {
		shop.Commit(fmt.Sprintf("group-%04d", i), topicName(i), 0)
		shop.Commit(fmt.Sprintf("group-%04d", i), topicName(manyGroups+i), 1)
		return nil
	})
	for _, path := range []string{
		"status?summary", "status?summary&limit=100000", "topic-summaries?limit=10", "topic-summaries?limit=20&lags",
		"topic-summaries?limit=20&sort=lag", "topic-summaries?topic=eu.orders", "kafka-groups", "kafka-groups?topic=eu.orders",
		"kafka-groups/group-0999", "consumers", "ledger/ids",
	} {
		logCost(t, "http://"+shop.AdminAddress()+"/v1/"+path)
	}

	// The addresses of the page of logs lead to the new pages, also in a fresh browser.
	base, last := "http://"+shop.AdminAddress(), topicName(manyTopics-1)
	u.Open(base + "/#/logs?topic=" + last)
	u.enter(shoptest.ViewerToken)
	u.shows("h1", last)
	u.click(".tabs a", "Groups")
	u.cell("group-0999", "Lag in this topic", "99")
	u.Open(base + "/?again#/logs?group=group-0999")
	u.shows("h1", "group-0999")
	u.shows(".facts", "199")
	if got := u.Eval(`location.hash + " at " + scrollY`); got != "#/groups/group-0999 at 0" {
		t.Errorf("the old address has led to %v", got)
	}

	// A list stays where it is after the user has seen a topic.
	u.click(".offsets a", last)
	u.click(".trail a", "Topics")
	u.shows(".pager", "1 to 20 of 2,003")
	u.click(".pager a", "Next page")
	u.shows(".pager", "21 to 40 of 2,003")
	u.search("topic-199")
	u.shows(".list tbody tr:first-child", topicName(1990))
	u.lacks(".pager", "")
	u.shows("h1", "Topics")

	u.visit("#/topics?sort=lag", "Topics")
	u.shows(".list tbody tr:nth-child(3)", topicName(990))
	u.look("topics-many", 1280, "dark")
	u.visit("#/groups?sort=lag", "Groups")
	u.shows(".list tbody tr:nth-child(3)", "group-0990")
	u.shows(".pager", "1 to 20 of 1,003")
	u.look("groups-many", 1280, "dark")
	u.search("p-0777")
	u.rows(".list", "group-0777")
	u.become(shoptest.EuropeToken)
	u.click("header a", "Topics")
	u.rows(".list", "eu.orders", "eu.refunds")
	u.lacks(".pager", "")
	u.checkErrors()
}

func processorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for a wrong argument
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// logCost logs the mean of a few answers. The processor time includes the node's background work.
func logCost(t *testing.T, url string) {
	t.Helper()
	const rounds = 5
	began, used, size := time.Now(), processorTime(), int64(0)
	for range rounds {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Authorization", "Bearer "+shoptest.ViewerToken)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		size, err = io.Copy(io.Discard, response.Body)
		_ = response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%s: status %d, %v", url, response.StatusCode, err)
		}
	}
	t.Logf("%s: %d bytes after %v, with %v of processor time", url, size,
		(time.Since(began) / rounds).Round(time.Millisecond), ((processorTime() - used) / rounds).Round(time.Millisecond))
}
