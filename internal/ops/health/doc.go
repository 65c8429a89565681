// Package health computes the store's health status. A Report has one list of problems, each with a Code. The status
// page, /status, dsctl status and the metric ds_problem show that list, and /healthz and /readyz share its facts.
//
// Programs rely on the verdict of each view. So a problem that is new to a view is a warning there, and the page of
// one container ranks some problems differently (container.go).
package health
