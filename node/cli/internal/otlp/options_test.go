package otlp_test

import (
	"bytes"
	"compress/gzip"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/otlp"
)

func TestOptionsReachTheCollector(t *testing.T) {
	var header http.Header
	var body []byte
	collector := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		header = r.Header
		if unpacked, err := gzip.NewReader(r.Body); err == nil {
			body, _ = io.ReadAll(unpacked)
		}
	}))
	defer collector.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: collector.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	traces, err := otlp.FromEnvironment("rivven-node", environment(map[string]string{
		"OTEL_EXPORTER_OTLP_ENDPOINT":        collector.URL,
		"OTEL_EXPORTER_OTLP_CERTIFICATE":     ca,
		"OTEL_EXPORTER_OTLP_HEADERS":         "tenant=all",
		"OTEL_EXPORTER_OTLP_TRACES_HEADERS":  "tenant=traces",
		"OTEL_EXPORTER_OTLP_PROTOCOL":        "grpc",
		"OTEL_EXPORTER_OTLP_TRACES_PROTOCOL": "http/protobuf",
		"OTEL_EXPORTER_OTLP_COMPRESSION":     "gzip",
	}), zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	_, span := traces.Tracer("api").Start(t.Context(), "PUT")
	span.End()
	if err := traces.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if header.Get("Tenant") != "traces" || header.Get("Content-Type") != "application/x-protobuf" || !bytes.Contains(body, []byte("\x2a\x03PUT")) {
		t.Errorf("got %v and %q", header, body)
	}
}
