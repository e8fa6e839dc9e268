package admin

import (
	"net/http"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

func (s topicHandlers) listQueueDead(_ http.ResponseWriter, r *http.Request) (*client.DeadRecords, error) {
	name := r.PathValue("consumer")
	page, err := consumer.Dead(r.Context(), s, name, r.URL.Query().Get("from"))
	if err != nil {
		return nil, consumerError(err)
	}
	if !s.server().mayReadStates(r)(consumer.QueueKindOf(name)) {
		for i := range page.Records {
			page.Records[i].Error = ""
		}
	}
	return page, nil
}

// decodeDecision notes that a retry destroys nothing.
func decodeDecision(r *http.Request, decode func(*client.DecideDead) error) (d client.DecideDead, err error) {
	err = decode(&d)
	if err == nil && !d.Drop {
		noteHarmless(r)
	}
	return d, err
}

func (s topicHandlers) decideQueueDead(_ http.ResponseWriter, r *http.Request, decode func(*client.DecideDead) error) (*client.DeadDecided, error) {
	d, err := decodeDecision(r, decode)
	if err != nil {
		return nil, err
	}
	count, err := consumer.Decide(r.Context(), s, r.PathValue("consumer"), d)
	return &client.DeadDecided{Records: count}, consumerError(err)
}

func (s topicHandlers) listShareGroupDead(_ http.ResponseWriter, r *http.Request) (*client.DeadRecords, error) {
	t, name := teamOf(r), r.PathValue("group")
	if !t.seesGroup(name) {
		return nil, t.forbid("group", name)
	}
	if s.lacksKafkaGroups(r.Context()) {
		return nil, errNoKafkaGroups
	}
	page, err := s.inspectorFor(t).Dead(r.Context(), name, r.URL.Query().Get("from"))
	return page, consumerError(err)
}

func (s topicHandlers) decideShareGroupDead(_ http.ResponseWriter, r *http.Request, decode func(*client.DecideDead) error) (*client.DeadDecided, error) {
	d, err := decodeDecision(r, decode)
	if err != nil {
		return nil, err
	}
	if s.lacksKafkaGroups(r.Context()) {
		return nil, errNoKafkaGroups
	}
	out, err := kafkagroups.NewInspector(s).Decide(r.Context(), r.PathValue("group"), d)
	return out, consumerError(err)
}
