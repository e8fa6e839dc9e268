package admin

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
)

// diagnose returns the problems that an overview shows. If mayRead is nil, anybody may read them.
func (c *cluster) diagnose(o *overview, mayRead func(kind string) bool) client.Diagnosis {
	if o.view != nil {
		return o.view.Revealing(mayRead).Diagnosis(c.cfg.Health.Local().Certificate)
	}
	d := survey.Unobserved(c.cfg.Self.ID, o.err)
	if c.cfg.Health.Local().Stopping {
		d.Findings[0].Cause = client.CauseStopping
	}
	return d
}

// A refusal that is due only to changing replicas is checked again after changePoll, for changePatience.
const (
	changePoll     = 100 * time.Millisecond
	changePatience = 5 * time.Second
)

func (s memberHandlers) canStop(_ http.ResponseWriter, r *http.Request, node uint64) (*client.StopCheck, error) {
	patience, cancel := context.WithTimeout(r.Context(), changePatience)
	defer cancel()
	for {
		o := s.cluster.overview(r.Context())
		if o.err != nil {
			return nil, o.err
		}
		if !o.view.Knows(node) {
			return nil, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("node %d knows no node %d", s.cfg.Self.ID, node)}
		}
		if o.view.MayStopSoon(node) && live.Sleep(patience, nil, changePoll) == nil {
			continue
		}
		return new(o.view.CanStop(node)), nil
	}
}

// diagnosisAge is for how long a diagnosis is served again, because anybody may ask for it at the health address.
const diagnosisAge = time.Second

// lastDiagnosis is the result of the last diagnosis.
type lastDiagnosis struct {
	mu     sync.Mutex
	result *client.Diagnosis
	at     time.Time
}

// diagnosis returns a diagnosis that is at most diagnosisAge old.
func (c *cluster) diagnosis(ctx context.Context) *client.Diagnosis {
	last := &c.diagnosed
	last.mu.Lock()
	defer last.mu.Unlock()
	if last.result == nil || time.Since(last.at) > diagnosisAge {
		result := c.diagnose(c.overview(context.WithoutCancel(ctx)), nil) // others get it, too
		last.result, last.at = &result, time.Now()
	}
	return last.result
}
