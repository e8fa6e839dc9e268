package config

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

var (
	unexpanded = regexp.MustCompile(`^~|(^|/)\$[A-Za-z_]|\$[{(]|%[A-Za-z_]+%`)
	stray      = regexp.MustCompile(`^["'\pZ]|["'\pZ]$|[\p{Cc}\x{200b}\x{feff}\x{202a}-\x{202e}]`)
)

// oddPath is a setting that probably doesn't name the path that its author means.
type oddPath struct {
	key     string
	message string
	exists  bool // then it may have the node's data, so it stays in use as it is
}

func (c Config) oddPaths() []oddPath {
	var out []oddPath
	destination, _ := bucket.Parse(c.Backup.To) // Backup.check reports the error
	for _, p := range []struct{ key, path string }{
		{"data_dir", c.DataDir},
		{"tls.ca", c.TLS.CA},
		{"tls.cert", c.TLS.Cert},
		{"tls.key", c.TLS.Key},
		{"admin.token_file", c.Admin.TokenFile},
		{"admin.oauth_ca", c.Admin.OAuthCA},
		{"admin.audit_file", c.Admin.AuditFile},
		{"kafka.tls_cert", c.Kafka.Cert},
		{"kafka.tls_key", c.Kafka.Key},
		{"logs.dir", c.Logs.Dir},
		{"backup.to", destination.Directory},
	} {
		own := strings.TrimPrefix(p.path, filepath.Join(c.DataDir, "tls")) // data_dir is reported once
		var why string
		switch {
		case unexpanded.MatchString(own):
			why = `has "~" or a variable, which are not expanded`
		case stray.MatchString(own):
			why = "has an invisible character, or a space or quote at an end"
		default:
			continue
		}
		_, err := os.Lstat(p.path)
		out = append(out, oddPath{p.key, shortQuote(p.path) + " " + why, err == nil})
	}
	return out
}

func (c Config) checkPaths(k *checker) {
	for _, p := range c.oddPaths() {
		if !p.exists {
			k.fault(p.key, "%s: write the exact path, or create it if this is its name", p.message)
		}
	}
}

func (c Config) pathWarnings() []string {
	var out []string
	for _, p := range c.oddPaths() {
		out = append(out, fmt.Sprintf("%s: %s: exactly this name is used", p.key, p.message))
	}
	return out
}
