package admin

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/hupe1980/rivven-cluster/node/client"
)

const statusOK = "ok"

func (s healthHandlers) getLive(_ http.ResponseWriter, _ *http.Request) (*client.Health, error) {
	if err := s.cfg.Health.Live(); err != nil {
		return nil, &client.Error{Code: client.CodeNotLive, Message: err.Error()}
	}
	return &client.Health{Status: statusOK}, nil
}

func (s healthHandlers) getReady(_ http.ResponseWriter, r *http.Request) (*client.Health, error) {
	verbose, err := flag(r, "verbose")
	if err != nil {
		return nil, err
	}
	conditions := s.cfg.Health.Ready()
	var missing []string
	for _, c := range conditions {
		if !c.OK {
			missing = append(missing, c.String())
		}
	}
	answer := client.Health{Status: statusOK}
	if verbose {
		answer.Conditions, answer.Diagnosis = conditions, s.cluster.diagnosis(r.Context())
	}
	if len(missing) > 0 {
		return nil, &client.Error{Code: client.CodeNotReady, Message: strings.Join(missing, "; "), Conditions: answer.Conditions, Diagnosis: answer.Diagnosis}
	}
	return &answer, nil
}

func (s healthHandlers) getMetrics(w http.ResponseWriter, r *http.Request) error {
	families, err := s.cfg.Gather.Gather()
	if err != nil {
		return fmt.Errorf("gathering metrics: %w", err)
	}
	promhttp.HandlerFor(prometheus.GathererFunc(always(families)), promhttp.HandlerOpts{}).ServeHTTP(w, r)
	return nil
}

func always[T any](value T) func() (T, error) { return func() (T, error) { return value, nil } }
