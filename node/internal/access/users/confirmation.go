package users

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

// confirmationFile is in the data directory. It and the JSON of [Confirmation] are a stored format.
const confirmationFile = "confirmed-users.json"

// Confirmation is what an operator has decided about restored users while their node was stopped. The node carries it
// out when it starts.
type Confirmation struct {
	Format int `json:"format"`
	// Cluster keeps it from confirming the next restore into the same directory.
	Cluster string   `json:"cluster"`
	Revoke  []string `json:"revoke,omitempty"`
}

// WriteConfirmation takes the id of the cluster in the data directory.
func WriteConfirmation(dataDir, cluster string, revoke []string) error {
	return wholefile.Write(filepath.Join(dataDir, confirmationFile), encode(Confirmation{format, cluster, revoke}))
}

// ReadConfirmation returns the zero value if there is none.
func ReadConfirmation(dataDir string) (c Confirmation, _ error) {
	path := filepath.Join(dataDir, confirmationFile)
	text, err := os.ReadFile(path) //nolint:gosec // a path of the operator's own
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return c, err
	}
	if err := json.Unmarshal(text, &c); err != nil || c.Format != format {
		return Confirmation{}, fmt.Errorf("%s is damaged, or of a newer version: confirm the users again", path)
	}
	return c, nil
}
