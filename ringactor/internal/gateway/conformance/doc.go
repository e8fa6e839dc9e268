// Package conformance tests the OpenAPI document of package gateway with an independent validator.
// No package imports it, so the modules of apps don't depend on the validator.
package conformance
