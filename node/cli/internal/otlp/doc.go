// Package otlp sends the spans of rivven-node to an OpenTelemetry collector, over HTTP:
//
//	traces, err := otlp.FromEnvironment("rivven-node", os.Getenv, log)
//	if err != nil { … }
//	defer traces.Shutdown(ctx)
//	n, err := node.Start(ctx, system, cfg, node.WithTracerProvider(traces))
//
// It is configured by OpenTelemetry's own environment variables. OTEL_EXPORTER_OTLP_ENDPOINT, such as http://127.0.0.1:4318, turns it on.
//
// OpenTelemetry's exporter would add gRPC and its generated code to the program, which are larger than the rest of it.
package otlp
