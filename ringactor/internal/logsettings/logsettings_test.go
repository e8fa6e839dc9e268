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
		{map[string]string{MaxAge: "1s", MaxBytes: "1KiB"}, Retention{time.Second, 1024}},
		{map[string]string{MaxAge: "90s", MaxBytes: "500MiB"}, Retention{90 * time.Second, 500 << 20}},
		{map[string]string{MaxAge: "7d12h", MaxBytes: "10GB"}, Retention{180 * time.Hour, 10e9}},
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
		MaxAge:        {"", "0", "0s", "-1", "-7d", "7", "604800000", "999ms", "1w", "forever", "106752d", "106751d24h", "9999999h"},
		MaxBytes:      {"", "0", "0GB", "-1", "-1GB", "500", "1048575", "1023B", "10G", "10M", "1e9", "NaN", "1,000MB", "8388608TiB", "9223372036854775808", strings.Repeat("9", 400)},
		"log.max_ago": {"7d"},
		"Log.max_age": {"7d"},
		"log.":        {""},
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
