package admin

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/logwatch"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	maxSummaries = 1000
	// summaryLagTimeout keeps groups that don't answer from holding up the list of topics.
	summaryLagTimeout = 4 * time.Second
)

// topicOrders has the values of the parameter sort. Topics that compare equal stay in the order of their names.
var topicOrders = map[string]func(a, b client.TopicFigures) int{
	"name": func(a, b client.TopicFigures) int { return cmp.Compare(a.Name, b.Name) },
	"size": func(a, b client.TopicFigures) int { return cmp.Compare(b.Bytes, a.Bytes) },
	"rate": func(a, b client.TopicFigures) int {
		return cmp.Compare(b.PerSecond.AppendedEvents, a.PerSecond.AppendedEvents)
	},
	"lag": func(a, b client.TopicFigures) int { return cmp.Compare(b.Lag, a.Lag) },
}

// topicSearch contains the parameters of a request for summaries.
type topicSearch struct {
	team        team
	words       []string // in lower case
	name        string   // of the only topic that is wanted, or ""
	order       string
	wantsLags   bool
	skip, limit int
}

func topicSearchOf(r *http.Request) (topicSearch, error) {
	q := parametersOf(r)
	search := topicSearch{
		team:      teamOf(r),
		words:     strings.Fields(strings.ToLower(q.Get("search"))),
		name:      q.Get("topic"),
		order:     cmp.Or(q.Get("sort"), "name"),
		wantsLags: q.flag("lags"),
		skip:      int(q.count("skip")),
		limit:     min(cmp.Or(int(q.count("limit")), maxSummaries), maxSummaries),
	}
	if size := len(q.Get("search")); size > metadata.MaxConfigKey {
		q.refuse("parameter search has %d bytes, at most %d are allowed", size, metadata.MaxConfigKey)
	}
	if topicOrders[search.order] == nil {
		q.refuse("parameter sort is %.50q, want name, size, rate or lag", search.order)
	}
	if err := metadata.ValidTopicName(search.name); search.name != "" && err != nil {
		q.refuse("%v", err)
	}
	return search, q.err
}

func (search topicSearch) matches(name string) bool {
	lower := strings.ToLower(name)
	lacksWord := slices.ContainsFunc(search.words, func(word string) bool { return !strings.Contains(lower, word) })
	return !lacksWord && cmp.Or(search.name, name) == name && search.team.seesTopic(name)
}

func (s topicHandlers) summarizeTopics(_ http.ResponseWriter, r *http.Request) (*client.TopicSummaries, error) {
	search, err := topicSearchOf(r)
	if err != nil {
		return nil, err
	}
	ctx := r.Context()
	out := &client.TopicSummaries{Topics: []client.TopicFigures{}}
	ids, err := s.findTopics(ctx, search, out)
	if err == nil {
		err = s.addSizes(ctx, search, ids, out)
	}
	if err != nil {
		return nil, err
	}
	if search.order == "lag" {
		s.addLags(ctx, search.team, out)
	}
	slices.SortStableFunc(out.Topics, topicOrders[search.order])
	out.Total = len(out.Topics)
	out.Topics = out.Topics[min(search.skip, out.Total):]
	out.Topics = out.Topics[:min(search.limit, len(out.Topics))]
	if search.wantsLags && search.order != "lag" { // only the readers of this page need to be measured
		s.addLags(ctx, search.team, out)
	}
	return out, nil
}

// findTopics adds the matching topics in the order of their names, and returns their positions by their ids.
func (s topicHandlers) findTopics(ctx context.Context, search topicSearch, out *client.TopicSummaries) (map[string]int, error) {
	positions := map[string]int{}
	for page := (topic.Page{Prefix: search.name}); ; {
		list, more, err := s.reader(true).List(ctx, page)
		if err != nil {
			return nil, consumerError(err)
		}
		for i := range list {
			d := &list[i]
			page.After = d.Name
			if search.matches(d.Name) {
				positions[d.ID] = len(out.Topics)
				out.Topics = append(out.Topics, figuresOf(d))
			}
		}
		if !more || len(list) == 0 || search.name != "" {
			return positions, nil
		}
	}
}

func figuresOf(d *topic.Description) client.TopicFigures {
	out := client.TopicFigures{Name: d.Name, Partitions: len(d.Partitions), Bytes: -1}
	for i := range d.Partitions {
		if state := d.Partitions[i].State; state != topic.Online && state != topic.Starting {
			out.Troubled++
		}
	}
	return out
}

// addSizes reads the nodes' reports page by page. A node that has missed a page isn't asked again, so it costs one timeout.
func (s topicHandlers) addSizes(ctx context.Context, search topicSearch, positions map[string]int, out *client.TopicSummaries) error {
	var nodes []uint64
	for q := (logwatch.Query{Prefix: search.name}); len(out.Topics) > 0; {
		reports, unanswered, err := s.askForLogs(ctx, q, nodes)
		if err != nil {
			return err
		}
		out.Unanswered = append(out.Unanswered, unanswered...)
		logs := logwatch.MergeTopics(q, reports)
		for _, log := range logs.Topics {
			q.After = log.Name
			if i, found := positions[log.ID]; found {
				out.Topics[i].Bytes = log.Bytes
				out.Topics[i].PerSecond = log.PerSecond
			}
		}
		if !logs.More || search.name != "" {
			break
		}
		nodes = nil
		for _, report := range reports {
			nodes = append(nodes, report.Node)
		}
	}
	return nil
}

// addLags gives each topic the number of its readers, and the highest of their lags.
func (s topicHandlers) addLags(ctx context.Context, t team, out *client.TopicSummaries) {
	if len(out.Topics) == 0 {
		return
	}
	byName, names := map[string]*client.TopicFigures{}, make([]string, len(out.Topics))
	for i := range out.Topics {
		names[i] = out.Topics[i].Name
		byName[names[i]] = &out.Topics[i]
	}
	add := func(name string, lag uint64, unknown int) {
		if figures := byName[name]; figures != nil {
			figures.Readers++
			figures.Lag = max(figures.Lag, lag)
			figures.LagIsPartial = figures.LagIsPartial || unknown > 0
		}
	}
	ctx, cancel := context.WithTimeout(ctx, summaryLagTimeout)
	defer cancel()
	consumers := make(chan *client.Consumers, 1)
	go func() { consumers <- s.describeConsumers(ctx, t) }()
	groups, err := s.describeGroups(ctx, t, names)
	out.LagsIncomplete = err != nil
	for i := range groups {
		out.LagsIncomplete = out.LagsIncomplete || groups[i].Problem != ""
		for _, in := range groups[i].TopicLags {
			add(in.Topic, in.Lag, in.Unknown)
		}
	}
	for _, c := range (<-consumers).Consumers {
		out.LagsIncomplete = out.LagsIncomplete || c.Topic == ""
		add(c.Topic, c.Lag, c.Unknown)
	}
}
