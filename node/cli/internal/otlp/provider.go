package otlp

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/resource"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.uber.org/zap"
)

// The environment variables that turn traces on; options.go has the rest.
// The SDK reads others: OTEL_TRACES_SAMPLER and OTEL_TRACES_SAMPLER_ARG select the
// traces to record, OTEL_RESOURCE_ATTRIBUTES and OTEL_SERVICE_NAME describe the node, OTEL_BSP_MAX_QUEUE_SIZE limits the waiting spans.
const (
	endpointVariable       = "OTEL_EXPORTER_OTLP_ENDPOINT"
	tracesEndpointVariable = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"
	exporterVariable       = "OTEL_TRACES_EXPORTER"
	disabledVariable       = "OTEL_SDK_DISABLED"
)

const exportTimeout = 10 * time.Second

// FromEnvironment returns a provider that sends spans to the collector that the environment variables name, or nil if they name none. Up
// to 2,048 spans wait to be sent; further ones are dropped. So are those that the collector doesn't accept.
// service names the program, unless OTEL_SERVICE_NAME does.
func FromEnvironment(service string, getenv func(string) string, log *zap.Logger) (*trace.TracerProvider, error) {
	endpoint := getenv(tracesEndpointVariable)
	if base := getenv(endpointVariable); endpoint == "" && base != "" {
		endpoint = strings.TrimSuffix(base, "/") + "/v1/traces"
	}
	if strings.EqualFold(getenv(disabledVariable), "true") || !selected(getenv(exporterVariable), endpoint, log) {
		return nil, nil //nolint:nilnil // documented
	}
	to, err := url.Parse(endpoint)
	if err != nil || to.Scheme != "http" && to.Scheme != "https" || to.Host == "" {
		return nil, fmt.Errorf("%s: %q is not the URL of a collector: want, for example, http://127.0.0.1:4318", endpointVariable, endpoint)
	}
	e := &exporter{url: to, log: log}
	if err := e.configure(getenv); err != nil {
		return nil, err
	}
	// Attributes of the environment take precedence over the name.
	described, err := resource.Merge(resource.NewSchemaless(attribute.String("service.name", service)), resource.Environment())
	if err != nil {
		return nil, fmt.Errorf("OTEL_RESOURCE_ATTRIBUTES: %w", err)
	}
	return trace.NewTracerProvider(trace.WithBatcher(e), trace.WithResource(described)), nil
}

// selected reports whether spans are sent, given the list of exporters and the endpoint.
func selected(exporters, endpoint string, log *zap.Logger) bool {
	send := exporters == ""
	for _, name := range strings.Fields(strings.ToLower(strings.ReplaceAll(exporters, ",", " "))) {
		switch {
		case name == "none":
		case name == "otlp" && endpoint != "":
			send = true
		default:
			log.Warn("exporter of traces not used: want otlp with "+endpointVariable, zap.String("exporter", name))
		}
	}
	return send && endpoint != ""
}

// parseHeaders parses key=value pairs that are separated by commas. Values are percent-encoded.
func parseHeaders(variable, list string) (http.Header, error) {
	headers := http.Header{}
	for pair := range strings.SplitSeq(list, ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		key, value, ok := strings.Cut(pair, "=")
		decoded, err := url.PathUnescape(strings.TrimSpace(value))
		if !ok || err != nil || len(strings.Fields(key)) != 1 {
			return nil, errors.New(variable + ": want key=value pairs, separated by commas, with percent-encoded values")
		}
		headers.Set(strings.TrimSpace(key), decoded)
	}
	return headers, nil
}
