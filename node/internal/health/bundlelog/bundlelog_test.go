package bundlelog

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestOnlyWhatIsListedIsKept(t *testing.T) {
	own, logged := observer.New(zap.InfoLevel)
	var lines Lines
	log, secret := lines.Follow(zap.New(own).Named("shop.eu")), errors.New("s3cret")
	log.Named("durable").With(zap.String("group", "g1"), zap.String("key", "s3cret")).Warn("failed", zap.Any("new", []error{secret}), zap.Int("count", 7))
	log.Named("raft").With(zap.String("group", "g2")).Error("halted", zap.Error(secret))
	log.Named("raft").With(zap.String("group", "meta")).Error("halted", zap.String("reason", "upgrade this node"))
	log.Named("store").Error("write refused", zap.Error(errors.New("disk full")))
	log.Warn("actor failed", zap.String("reason", "s3cret"))
	log.Info("the app has s3cret")
	log.Named(App).Info("order placed: s3cret", zap.String("address", "s3cret"))
	log.Named("orders").Info("s3cret")
	log.Named("store").Debug("s3cret")
	got := string(lines.Bytes())
	for _, want := range []string{`"group":"g1","key":"(omitted)","new":"(omitted)","count":7`, `"group":"g2"`, "upgrade this node", "disk full", "actor failed", "order placed"} {
		if !strings.Contains(got, want) {
			t.Errorf("%s is missing", want)
		}
	}
	if strings.Contains(got, "s3cret") || logged.Len() != 8 || logged.All()[0].ContextMap()["key"] != "s3cret" {
		t.Errorf("the log has %v, and the bundle:\n%s", logged.All(), got)
	}
}

func TestLinesAreBounded(t *testing.T) {
	var lines Lines
	for i := range 5000 {
		lines.add(fmt.Appendf(nil, "%04d%995s\n", i, ""))
	}
	got := lines.Bytes()
	if len(got) > maxBytes || len(got) < maxBytes/2-1000 || !strings.HasPrefix(string(got[len(got)-1000:]), "4999") {
		t.Errorf("%d bytes are kept", len(got))
	}
}
