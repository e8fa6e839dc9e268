package backend_test

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
)

func ExampleAPIError() {
	err := backend.APIError(fmt.Errorf("set a key: %w", consensus.ErrUnknownOutcome))
	fmt.Println(err.Code, err.Code.HTTPStatus())
	// Output: unknown_outcome 504
}
