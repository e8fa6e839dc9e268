package access

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
)

func TestAuditDoesNotWaitForItsReader(t *testing.T) {
	file := filepath.Join(t.TempDir(), "audit")
	audit, err := OpenAudit(file, zap.NewNop(), actors.NoMetrics)
	if err := errors.Join(err, os.Remove(file), syscall.Mkfifo(file, 0o600)); err != nil {
		t.Fatal(err)
	}
	audit.Write(Record{Principal: "alice"})
	pipe, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	var r Record
	if err := json.NewDecoder(pipe).Decode(&r); err != nil || r.Principal != "alice" {
		t.Errorf("the reader gets %+v: %v", r, err)
	}
}
