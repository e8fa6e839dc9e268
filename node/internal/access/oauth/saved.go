package oauth

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"github.com/go-jose/go-jose/v4"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

// keysFormat and keysFile are a stored format.
const keysFormat = 1

type keysFile struct {
	Format  int                          `json:"format"`
	Issuers map[string][]jose.JSONWebKey `json:"issuers"`
}

// savedKeys has the last keys of each issuer that the node has ever followed, so that a node which starts while an
// issuer is down still admits its clients. The file is only a cache: if it is lost, the next fetch replaces it.
type savedKeys struct {
	path string
	log  *zap.Logger

	// writing is held throughout a write, and guards written. Clients that sign in never wait for it.
	writing sync.Mutex
	written []byte

	mu      sync.Mutex
	issuers map[string][]jose.JSONWebKey
}

func openSavedKeys(path string, log *zap.Logger) *savedKeys {
	s := &savedKeys{path: path, log: log, issuers: map[string][]jose.JSONWebKey{}}
	if err := s.read(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("ignored the saved keys of issuers", zap.String("file", path), zap.Error(err))
	}
	return s
}

func (s *savedKeys) read() error {
	text, err := os.ReadFile(s.path)
	if err != nil {
		return err
	}
	var file keysFile
	if err := json.Unmarshal(text, &file); err != nil {
		return err
	}
	if file.Format != keysFormat || file.Issuers == nil {
		return fmt.Errorf("it has the format %d, want %d with a list of issuers", file.Format, keysFormat)
	}
	s.issuers = file.Issuers
	s.written = text
	return nil
}

func (s *savedKeys) of(issuer string) []jose.JSONWebKey {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.issuers[issuer]
}

// replace writes only if something has changed, or if the last write has failed.
func (s *savedKeys) replace(issuer string, keys []jose.JSONWebKey) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.mu.Lock()
	s.issuers[issuer] = keys
	text, err := json.Marshal(keysFile{Format: keysFormat, Issuers: s.issuers})
	s.mu.Unlock()
	if err == nil && !bytes.Equal(text, s.written) {
		err = wholefile.Write(s.path, text)
	}
	if err != nil {
		s.log.Warn("can't save the keys of an issuer", zap.String("file", s.path), zap.Error(err))
		return
	}
	s.written = text
}
