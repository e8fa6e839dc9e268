// Package conformance checks the OpenAPI documents of package gateway and of the admin API with an
// independent validator. It is a module of its own, so that apps don't depend on the validator.
package conformance
