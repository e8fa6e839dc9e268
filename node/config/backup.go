package config

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
)

// Backup contains the settings of the backups that the cluster takes by itself. They should be the same
// on all nodes, and the status reports those that differ.
type Backup struct {
	// To is a directory that exists, or s3://BUCKET/PREFIX with the options of package node/s3. It
	// never contains credentials. Default: no backups. [backup.to]
	To string

	// Every is the time between two restore points, 1 s to 24 h. Default 5 min. [backup.every]
	Every time.Duration

	// Keep is how far back the points reach, at least Every. Default 7 days. [backup.keep]
	Keep time.Duration

	// CheckEvery is the time between two checks, each of which downloads all points. It is at least Every. A sign of a
	// loss starts a check anyway. Default: a seventh of Keep. [backup.check_every]
	CheckEvery time.Duration

	// EncryptTo has up to 16 public keys of age. Any of their private keys opens the backups, and the
	// nodes need none. Default: no encryption. [backup.encrypt_to]
	EncryptTo []string
}

const (
	defaultBackupEvery = 5 * time.Minute
	defaultBackupKeep  = 7 * 24 * time.Hour
	maxBackupEvery     = 24 * time.Hour
)

func (b *Backup) setDefaults() {
	if b.To != "" {
		b.Every, b.Keep = cmp.Or(b.Every, defaultBackupEvery), cmp.Or(b.Keep, defaultBackupKeep)
	}
}

func (b Backup) check(k *checker) {
	if b.To == "" {
		if b.Every != 0 || b.Keep != 0 || b.CheckEvery != 0 || len(b.EncryptTo) > 0 {
			k.fault("backup.to", "is required with the other settings of backups: give s3://BUCKET/PREFIX or a directory")
		}
		return
	}
	_, err := bucket.Parse(b.To)
	if err == nil {
		err = checkText(b.To, 1024)
	}
	k.err("backup.to", err)
	if b.Every < time.Second || b.Every > maxBackupEvery {
		k.fault("backup.every", "is %v, not between 1s and %v", b.Every, maxBackupEvery)
	} else if b.Keep < b.Every {
		k.fault("backup.keep backup.every", "is %v, less than the %v between two points", b.Keep, b.Every)
	} else if b.CheckEvery != 0 && b.CheckEvery < b.Every {
		k.fault("backup.check_every backup.every", "is %v, less than the %v between two points", b.CheckEvery, b.Every)
	}
	_, err = packing.ParseRecipients(b.EncryptTo)
	k.err("backup.encrypt_to", err)
}

// period is the type of the settings that are written with a unit, such as 5m.
type period time.Duration

func (p *period) set(text string) error {
	d, err := spelling.Duration(text)
	if err != nil || d <= 0 {
		return fmt.Errorf("%s is no time above zero with the unit s, m, h, d or w, such as 5m or 7d", shortQuote(text))
	}
	*p = period(d)
	return nil
}

func (p *period) text() string {
	if *p == 0 {
		return ""
	}
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(time.Duration(*p).String())
}

// secret matches text with a secret that somebody has put into the configuration by mistake. Faults
// don't quote it, because they end up in logs.
var secret = regexp.MustCompile(`(?i)secret[-_]?(access[-_]?)?key|://\S*@|s3://\S*\?`)
