package swimactor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/swimactor/swim"
)

func TestZeroFieldsOfAProtocolTakeTheirDefaults(t *testing.T) {
	lan := func(change func(*swim.Config)) swim.Config {
		c := swim.DefaultLAN()
		change(&c)
		return c
	}
	withoutHelpers := lan(func(c *swim.Config) { c.IndirectProbes, c.AwarenessMax = 0, 0 })
	for name, c := range map[string]struct{ given, want swim.Config }{
		"both times":     {swim.Config{ProtocolPeriod: time.Second, SuspectTimeout: 5 * time.Second}, swim.DefaultLAN()},
		"neither time":   {swim.Config{GossipFanout: 9}, swim.DefaultLAN()},
		"valid as it is": {withoutHelpers, withoutHelpers},
		"a short period": {
			swim.Config{ProtocolPeriod: 200 * time.Millisecond},
			lan(func(c *swim.Config) { c.ProtocolPeriod, c.ProbeTimeout = 200*time.Millisecond, 100*time.Millisecond }),
		},
		"rare joins": {
			swim.Config{SuspectTimeout: 5 * time.Second, JoinInterval: time.Minute},
			lan(func(c *swim.Config) { c.JoinInterval, c.JoinIntervalMax = time.Minute, time.Minute }),
		},
	} {
		cfg := testConfig(1)
		cfg.Protocol = c.given
		c.want.ClusterID = cfg.ClusterID
		if got, err := cfg.complete(); err != nil || got.Protocol != c.want {
			t.Errorf("%s: got %+v, %v, want %+v", name, got.Protocol, err, c.want)
		}
	}
}

func TestOnlyTheWrongFieldOfAProtocolIsRefused(t *testing.T) {
	cfg := testConfig(1)
	cfg.Protocol = swim.Config{ProtocolPeriod: time.Second, GossipFanout: -1}
	_, err := Props(cfg)
	if text := fmt.Sprint(err); !strings.Contains(text, "GossipFanout is -1") || strings.Contains(text, "\n") {
		t.Errorf("got %v, want one fault", err)
	}
}

func TestIgnoredFieldsOfAProtocolAreLogged(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	cfg := testConfig(1)
	cfg.Protocol = swim.Config{IndirectProbes: 5, GossipFanout: 9}
	w := newWorld(t)
	w.start(cfg, actors.WithLogger(zap.New(core)))
	w.run(time.Second)
	if all := logs.All(); len(all) != 1 || fmt.Sprint(all[0].ContextMap()["ignored"]) != "[IndirectProbes GossipFanout]" {
		t.Errorf("got %v, want one warning with both fields", all)
	}
}
