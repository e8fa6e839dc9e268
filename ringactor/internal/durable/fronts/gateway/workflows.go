package gateway

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
)

// sortParameter lets a client say whether it means a signal, a query or an update. Signals, queries, updates and
// commands share their route, so a name that a person has typed for a query could otherwise change the run.
const sortParameter = "sort"

var sortDescriptions = map[settings.MessageSort]string{
	settings.Signal: "A signal to the run with this id. The answer comes once the signal is stored.",
	settings.Query:  "A query of the run with this id. It changes nothing.",
	settings.Update: "An update of the run with this id. The run validates it first, and answers when its handler has returned.",
}

// messageOfSort finds an exposed message by name among a workflow's signals, queries or updates, as sort says. If sort
// is empty, it searches all messages.
func (k Kind) messageOfSort(name string, sort settings.MessageSort) (message, *failure) {
	if sort == "" {
		return k.message(name)
	}
	if sortDescriptions[sort] == "" {
		return message{}, failf(codeInvalid, "parameter %s is %.50q, want signal, query or update", sortParameter, sort)
	}
	among := Exposed{messages: slices.DeleteFunc(slices.Clone(k.Exposed.messages), func(m message) bool { return m.sort != sort })}
	m, ok := among.message(name)
	if !ok {
		return m, failf(codeNotFound, "kind %s exposes no %s %.100q; those that it exposes: %s", k.Name, sort, name, listOf(among.messageNames()))
	}
	return m, nil
}

// withSort notes in an OpenAPI operation whether its message is a signal, a query or an update.
func withSort(operation object, sort settings.MessageSort) object {
	if sort != "" {
		operation["description"], operation["x-rivven-sort"] = sortDescriptions[sort], sort
	}
	return operation
}
