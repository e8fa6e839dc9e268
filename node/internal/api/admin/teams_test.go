//go:build long

package admin_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/records"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func teamClient(t *testing.T, shop *shoptest.Shop) *client.Client {
	t.Helper()
	c := must(client.New(client.Config{Addresses: []string{shop.AdminAddress()}, Token: shoptest.EuropeToken}))(t)
	t.Cleanup(c.Close)
	return c
}

// TestTeamLearnsNothingOfOthers sends every operation of the API, so it also covers those that are added later.
func TestTeamLearnsNothingOfOthers(t *testing.T) {
	shop := shoptest.StartWithTeams(t)
	wildcard := regexp.MustCompile(`\{[^}]*\}`)
	bodies := map[string]string{
		"POST /v1/topics/{name}/records":      `{"records":[{"value":"tea"}]}`,
		"POST /v1/topics/{name}/records/read": `{}`,
	}
	ask := func(operation, name string) (int, string) {
		t.Helper()
		method, path, _ := strings.Cut(strings.Replace(operation, "{partition}/records/{offset}", "0/records/0", 1), " ")
		r := request{
			method: method,
			body:   bodies[operation],
			path:   wildcard.ReplaceAllLiteralString(path, url.PathEscape(name)),
			header: map[string]string{"Authorization": "Bearer " + shoptest.EuropeToken},
		}
		response, body := r.do(t, "http://"+shop.AdminAddress())
		return response.StatusCode, body
	}
	var answered []string
	for operation := range loadSpec(t).operations() {
		for _, own := range []string{"eu.orders", shoptest.OddGroup} {
			status, body := ask(operation, own)
			if strings.Contains(body, shoptest.Secret) || strings.Contains(body, `:7000`) {
				t.Errorf("%s tells of others: %s", operation, body)
			}
			if status < http.StatusMultipleChoices {
				answered = append(answered, operation)
			}
		}
		for _, names := range [][2]string{{"us.hush", "us.none"}, {"hush-audit", "hush-other"}} {
			_, existing := ask(operation, names[0])
			_, missing := ask(operation, names[1])
			if wildcard.MatchString(operation) && strings.ReplaceAll(existing, names[0], names[1]) != missing {
				t.Errorf("%s tells whether %s exists:\n%s\n%s", operation, names[0], existing, missing)
			}
		}
	}
	want := []string{
		"GET /v1/consumers", "GET /v1/kafka-groups", "GET /v1/kafka-groups/{group}",
		"GET /v1/kinds/openapi.json", // it describes the token's kinds, of which a team has none
		"GET /v1/ledger/ids", "GET /v1/topic-summaries", "GET /v1/topics", "GET /v1/topics/{name}",
		"GET /v1/topics/{name}/log", "GET /v1/topics/{name}/partitions/{partition}/records/{offset}", "GET /v1/whoami",
		"POST /v1/topics/{name}/records", "POST /v1/topics/{name}/records/read",
	}
	if got := slices.Compact(slices.Sorted(slices.Values(answered))); !slices.Equal(got, want) {
		t.Errorf("a team may use\n%q, want\n%q", got, want)
	}
}

func TestTeamGetsOnlyItsOwnFigures(t *testing.T) {
	shop := shoptest.StartWithTeams(t)
	ctx, team := t.Context(), teamClient(t, shop)
	summarize := func(c *client.Client, query string) string {
		t.Helper()
		page := must(client.Invoke(ctx, c, client.Operations.SummarizeTopics(), nil, must(url.ParseQuery(query))(t)))(t)
		text := fmt.Sprint(page.Total)
		for _, topic := range page.Topics {
			text += fmt.Sprintf(" %s:%d/%d", topic.Name, topic.Lag, topic.Readers)
		}
		return text
	}
	for _, c := range []struct{ query, ofAdmin, ofTeam string }{
		{"sort=lag", "3 us.hush:7000/1 eu.orders:272/1 eu.refunds:5/2", "2 eu.orders:272/1 eu.refunds:2/1"},
		{"sort=size&limit=1", "3 us.hush:0/0", "2 eu.orders:0/0"},
		{"skip=1&limit=1&lags", "3 eu.refunds:5/2", "2 eu.refunds:2/1"},
		{"skip=9", "3", "2"},
		{"search=+FUND+eu+", "1 eu.refunds:0/0", "1 eu.refunds:0/0"},
		{"search=hush", "1 us.hush:0/0", "0"},
		{"topic=us.hush", "1 us.hush:0/0", "0"},
		{"topic=eu", "0", "0"},
	} {
		if admin, own := summarize(shop.Admin, c.query), summarize(team, c.query); admin != c.ofAdmin || own != c.ofTeam {
			t.Errorf("%s: an admin gets %q, and the team %q, want %q and %q", c.query, admin, own, c.ofAdmin, c.ofTeam)
		}
	}
	for _, bad := range []url.Values{{"sort": {"age"}}, {"skip": {"-1"}}, {"topic": {"a b"}}, {"search": {strings.Repeat("x", 257)}}} {
		if _, err := client.Invoke(ctx, team, client.Operations.SummarizeTopics(), nil, bad); !errors.Is(err, client.CodeInvalid) {
			t.Errorf("%v gives %v", bad, err)
		}
	}
	readers := must(client.Invoke(ctx, team, client.Operations.ListKafkaGroups(), nil, url.Values{"topic": {"us.hush"}}))(t)
	if len(readers.Groups) != 0 {
		t.Errorf("the team learns who reads another's topic: %+v", readers)
	}

	// The samples of a group that also reads another's topic would tell how that topic grows.
	shop.Deploy(shoptest.KafkaKinds()...) // a new tracker measures at once
	shop.Until("the lags have samples", func() bool {
		g, err := shop.Admin.KafkaGroup(ctx, shoptest.OddGroup)
		return err == nil && len(g.History) > 0
	})
	team = teamClient(t, shop)
	if g := must(team.KafkaGroup(ctx, shoptest.OddGroup))(t); g.Lag != 2 || len(g.History) > 0 || g.Owner != "" {
		t.Errorf("the team sees %+v", g)
	}
}

func TestTeamPagesThroughItsOwnTopics(t *testing.T) {
	shop := shoptest.StartWithTeams(t)
	shop.NewTopic("a.hush", 0)
	team := teamClient(t, shop)
	for after, want := range map[string]string{"": "eu.orders true", "eu.orders": "eu.refunds false"} {
		page := must(team.Topics(t.Context(), client.ListOptions{After: after, Limit: 1}))(t)
		if len(page.Topics) != 1 || fmt.Sprint(page.Topics[0].Name, " ", page.More) != want {
			t.Errorf("after %q: %+v, want %s", after, page, want)
		}
	}
}

func TestTeamPagesThroughItsOwnIDs(t *testing.T) {
	shop := shoptest.StartWithTeams(t)
	fanout.Wait(2100, 64, func(i int) error {
		shop.BeginIn(fmt.Sprint([]string{"a-hush-", "eu-"}[i%2], i), "", "eu.orders")
		return nil
	})
	team := teamClient(t, shop)
	for _, all := range []bool{false, true} {
		first := must(team.TransactionalIDs(t.Context(), client.TransactionalIDOptions{All: all}))(t)
		second := must(team.TransactionalIDs(t.Context(), client.TransactionalIDOptions{All: all, From: first.Next}))(t)
		if len(first.IDs) != 1000 || len(second.IDs) != 51 || second.Next != "" {
			t.Fatalf("all=%t: the pages have %d and %d ids, and then %q follows", all, len(first.IDs), len(second.IDs), second.Next)
		}
		if all && first.Next != second.IDs[0].ID {
			t.Errorf("the first page points to %q, which isn't the team's next id", first.Next)
		}
		seen := map[string]bool{}
		for _, id := range slices.Concat(first.IDs, second.IDs) {
			if seen[id.ID] || id.Open.Number != 0 {
				t.Fatalf("all=%t: %q is repeated, or has the number %d", all, id.ID, id.Open.Number)
			}
			seen[id.ID] = true
		}
		if _, err := strconv.ParseUint(first.Next, 10, 64); err == nil {
			t.Errorf("all=%t: the first page points to the number %s", all, first.Next)
		}
	}
}

// If a team could begin a page at a number, it could find the numbers of its transactions by bisection.
func TestTeamCannotPageByNumber(t *testing.T) {
	shop := shoptest.StartWithTeams(t)
	from := client.TransactionalIDOptions{From: fmt.Sprint(shop.BeginIn("eu-late", "", "eu.orders"))}
	if page, err := teamClient(t, shop).TransactionalIDs(t.Context(), from); !errors.Is(err, client.CodeInvalid) {
		t.Errorf("%+v, %v", page, err)
	}
}

func TestTeamIsNotToldWhyAPartitionIsLeftOut(t *testing.T) {
	shop := shoptest.StartWithTeams(t)
	logs := *admin.LogsOf
	*admin.LogsOf = func(c *topiclog.Client) records.Logs { return logsWithoutFirst{logs(c)} }
	t.Cleanup(func() { *admin.LogsOf = logs })
	for c, isTold := range map[*client.Client]bool{shop.Admin: true, teamClient(t, shop): false} {
		skipped := must(c.ReadRecords(t.Context(), "eu.orders", client.RecordQuery{}))(t).Skipped
		if len(skipped) != 1 || strings.Contains(skipped[0].Why, shoptest.Secret) != isTold {
			t.Errorf("%+v, want the cause only for an admin", skipped)
		}
	}
}

// logsWithoutFirst fails for partition 0.
type logsWithoutFirst struct{ records.Logs }

func (l logsWithoutFirst) Bounds(ctx context.Context, topic string, number uint32) (_, _ topiclog.Cursor, _ error) {
	if number == 0 {
		return topiclog.Cursor{}, topiclog.Cursor{}, errors.New("the disk is full of " + shoptest.Secret)
	}
	return l.Logs.Bounds(ctx, topic, number)
}
