package ledgerkind

import (
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
)

// A page ends after pageBytes or pageItems. One further producer or loss still fits into an answer.
const pageBytes, pageItems = 512 << 10, 1000

// view returns a copy of the account's producer, with its id.
func (a account) view() *ledger.Producer {
	p := proto.CloneOf(a.Producer)
	p.Id = a.id
	return p
}

// page collects producers until it is full.
type page struct {
	*ledger.Listing
	bytes int
}

// add reports false if the producer belongs on the next page, which begins at next.
func (p *page) add(a account, next string) bool {
	if p.bytes > pageBytes || len(p.Producers) == pageItems {
		p.Next = next
		return false
	}
	view := a.view()
	p.Producers, p.bytes = append(p.Producers, view), p.bytes+proto.Size(view)
	return true
}

func (b book) list(m *ledger.List) proto.Message {
	p := page{Listing: &ledger.Listing{NowMs: b.now()}}
	switch {
	case len(m.Ids) > 0:
		for _, id := range m.Ids {
			if a, exists := b.account(id); exists && !p.add(a, id) {
				return refuse(ledger.TooLarge)
			}
		}
	case m.OnlyOpen:
		from, _ := strconv.ParseUint(m.From, 10, 64) // anything else begins with the first
		for number, id := range openItems.From(b.turn, from) {
			if a, _ := b.account(id.Value); !p.add(a, nameOf(number)) {
				break
			}
		}
	default:
		for id, stored := range accountItems.From(b.turn, m.From) {
			if !p.add(account{stored, id}, id) {
				break
			}
		}
	}
	return p.Listing
}

func (b book) status() *ledger.Status {
	s := &ledger.Status{
		NowMs: b.now(), Ids: uint64(accountItems.Len(b.turn)), Open: uint64(openItems.Len(b.turn)),
		WentBackMs: b.WentBackMs, IsSearching: b.SearchSinceMs != 0, Losses: uint64(lossItems.Len(b.turn)),
		SearchSinceMs: b.SearchSinceMs,
	}
	seen := 0
	for _, id := range openItems.From(b.turn, b.era().First) {
		a, _ := b.account(id.Value)
		if len(a.Producer.Open.Topics) > 0 {
			s.Oldest = a.view()
		}
		seen++
		if s.Oldest != nil || seen == ledger.StatusItems {
			break
		}
	}
	for name := range lossItems.All(b.turn) {
		if len(s.LostTopics) == ledger.StatusItems {
			break
		}
		s.LostTopics = slices.Compact(append(s.LostTopics, name[:len(name)-len(numbered("", 0))]))
	}
	return s
}

func (b book) listLosses(from string) *ledger.Losses {
	answer, bytes := &ledger.Losses{}, 0
	for name, loss := range lossItems.From(b.turn, from) {
		if bytes > pageBytes {
			answer.Next = name
			break
		}
		answer.Losses, bytes = append(answer.Losses, loss), bytes+proto.Size(loss)
	}
	return answer
}
