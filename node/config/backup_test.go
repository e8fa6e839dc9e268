package config

import (
	"strings"
	"testing"
	"time"
)

func TestBackupSettings(t *testing.T) {
	parse := func(backup string) (Config, error) {
		return Parse("node.yaml", []byte("cluster:\n  node_id: 1\n  bind_address: 127.0.0.1:7000\n  data_dir: data\n  backup: "+backup+"\n"))
	}
	c, err := parse(`{to: "s3://backups/shop?region=eu-central-1", every: 90s}`)
	if c.EnsureDefaults(); err != nil || c.Backup.Every != 90*time.Second || c.Backup.Keep != defaultBackupKeep {
		t.Fatalf("%+v: %v", c.Backup, err)
	}
	for backup, want := range map[string]string{
		`{every: 5m}`:                                   "is required",
		`{to: d, every: 5}`:                             "with the unit",
		`{to: d, every: 10ms}`:                          "not between",
		`{to: d, every: 1h, keep: 1m}`:                  "less than",
		`{to: "s3://id:HIDDEN@backups"}`:                "backup.to",
		`{to: "s3://backups?secret_access_key=HIDDEN"}`: "backup.to",
		`{to: d, encrypt_to: [AGE-SECRET-KEY-1HIDDEN]}`: "backup.encrypt_to",
	} {
		if _, err := parse(backup); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "HIDDEN") {
			t.Errorf("%s: the error is %v, want one with %q and without the secret", backup, err, want)
		}
	}
}
