package config

import (
	"strings"
	"testing"
)

func TestWipeWithinLimits(t *testing.T) {
	for value, valid := range map[string]bool{"1m": true, "365d": true, "59s": false, "366d": false, "0": false, "24": false} {
		_, err := Parse("node.yaml", []byte("cluster:\n  node_id: 1\n  bind_address: 127.0.0.1:7000\n  wipe_within: "+value+"\n"))
		if (err == nil) != valid || err != nil && !strings.Contains(err.Error(), "wipe_within") {
			t.Errorf("%s: the error is %v, want valid: %t", value, err, valid)
		}
	}
}
