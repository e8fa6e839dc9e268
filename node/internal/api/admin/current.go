package admin

import (
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// currencyConditions are those conditions of readiness without which a node may miss changes of the metadata.
var currencyConditions = []string{"joined", "metadata", "leader", "caught_up", "healthy"}

// checkCurrent returns why this node's streams may be missing something, or nil.
func (s *Server) checkCurrent() error {
	for _, c := range s.cfg.Health.Ready() {
		if !c.OK && slices.Contains(currencyConditions, c.Name) {
			return &client.Error{Code: client.CodeUnavailable, Message: fmt.Sprintf("node %d can't confirm that it is up to date (%s): ask another node", s.cfg.Self.ID, c)}
		}
	}
	return nil
}
