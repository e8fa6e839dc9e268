package logsettings

import (
	"strings"
	"testing"
	"time"
)

func TestGoodSettings(t *testing.T) {
	for _, c := range []struct {
		settings map[string]string
		want     Retention
	}{
		{nil, Retention{}},
		{map[string]string{"owner": "0", "logging": "-1"}, Retention{}},
		{map[string]string{MaxAge: "1s", MaxBytes: "1KiB"}, Retention{MaxAge: time.Second, MaxBytes: 1024}},
		{map[string]string{MaxAge: "90s", MaxBytes: "500MiB"}, Retention{MaxAge: 90 * time.Second, MaxBytes: 500 << 20}},
		{map[string]string{MaxAge: "7d12h", MaxBytes: "10GB"}, Retention{MaxAge: 180 * time.Hour, MaxBytes: 10e9}},
		{map[string]string{MaxAge: "12h"}, Retention{MaxAge: 12 * time.Hour}},
		{map[string]string{MaxBytes: "1.1 gb"}, Retention{MaxBytes: 1.1e9}},
		{map[string]string{MaxBytes: "1048576"}, Retention{MaxBytes: 1 << 20}},
		{map[string]string{MaxBytes: "8388607TiB"}, Retention{MaxBytes: 8388607 << 40}},
	} {
		if got, err := Parse(c.settings); got != c.want || err != nil {
			t.Errorf("%v: got %+v and error %v, want %+v", c.settings, got, err, c.want)
		}
	}
}

func TestBadSettingSetsNoLimitAtAll(t *testing.T) {
	for key, values := range map[string][]string{
		MaxAge:        {"", "0", "0s", "-1", "-7d", "7", "604800000", "999ms", "1M", "w", "-1w", "1w-1d", "1d1w", "1w7", "15251w", "15250w2d", "forever", "106752d", "106751d24h", "9999999h"},
		MaxBytes:      {"", "0", "0GB", "-1", "-1GB", "500", "1048575", "1023B", "10G", "10M", "1e9", "NaN", "1,000MB", "8388608TiB", "9223372036854775808", strings.Repeat("9", 400)},
		LocalAge:      {"", "0", "7", "999ms"},
		LocalBytes:    {"", "0", "500"},
		Compression:   {"", "gzip", "true"},
		"log.max_ago": {"7d"},
		"Log.max_age": {"7d"},
		"log.":        {""},

		"log.kafka.segment.ms":            {"", "0", "1h"},
		"log.kafka.remote.storage.enable": {"yes"},
		"log.kafka.unknown":               {"1"},
	} {
		for _, value := range values {
			settings := map[string]string{MaxAge: "1h", MaxBytes: "1GB"}
			settings[key] = value
			if got, err := Parse(settings); got != (Retention{}) || err == nil || !strings.Contains(err.Error(), key) {
				t.Errorf("%s=%s: got %+v and error %v", key, value, got, err)
			}
		}
	}
}

func TestSpellingsOfSettings(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		key, value string
		want       Retention
	}{
		{MaxAge, "7d", Retention{MaxAge: 7 * day}},
		{MaxBytes, "1GB", Retention{MaxBytes: 1e9}},
		{"owner", "1w", Retention{}},
		{MaxAge, "7D", Retention{MaxAge: 7 * day}},
		{MaxAge, "1w", Retention{MaxAge: 7 * day}},
		{MaxAge, "1.5W2d12H", Retention{MaxAge: 13 * day}},
		{Compression, "s2", Retention{Compress: true}},
		{"log.kafka.retention.ms", "1000", Retention{}},
		{Protected, "false", Retention{}},
		{Compression, "none", Retention{}},
	} {
		got, err := Parse(map[string]string{c.key: c.value})
		if got != c.want || err != nil {
			t.Errorf("got %+v and error %v, want %+v", got, err, c)
		}
	}
}

// FuzzMaxAge checks that no text is taken for an age below the least.
func FuzzMaxAge(f *testing.F) {
	for _, seed := range []string{"7d", "1W2D", " 90s", "15250w1d", "-1h"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if age, err := parseAge(text); err == nil && age < leastAge {
			t.Errorf("%q is accepted as %v", text, age)
		}
	})
}

func TestSettingsWithoutEffectGetAWarning(t *testing.T) {
	const noLog = "is not a replicated log"
	for key, want := range map[string][3]string{
		"retention.ms":     {Log: MaxAge, Untracked: noLog},
		"retention.bytes":  {Log: MaxBytes, Untracked: noLog},
		"max_age":          {Log: MaxAge, Untracked: noLog},
		"Log-Max-Bytes":    {Log: MaxBytes, Untracked: noLog},
		"compression.type": {Log: Compression, Untracked: noLog},
		MaxAge:             {OwnProtocol: noLog, Untracked: noLog},
		Compression:        {OwnProtocol: noLog, Untracked: noLog},
		"owner":            {},

		"min.insync.replicas":            {Log: "(--min-in-sync)", Untracked: noLog},
		"unclean.leader.election.enable": {Log: "(--unclean-election)", Untracked: noLog},
		"message.timestamp.type":         {Log: "log.kafka.message.timestamp.type", Untracked: noLog},
		"segment.bytes":                  {Log: "nothing like it", Untracked: noLog},
		"max.message.bytes":              {Untracked: noLog},
		"log.kafka.segment.ms":           {},
	} {
		for storage, ending := range want {
			got := strings.Join(Warnings(map[string]string{key: "1"}, Storage(storage)), "")
			if strings.Contains(got, key) != (ending != "") || !strings.HasSuffix(got, ending) {
				t.Errorf("%s in storage %d: got %q, want the ending %q", key, storage, got, ending)
			}
		}
	}
}
