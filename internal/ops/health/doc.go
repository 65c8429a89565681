// Package health computes the store's health status. A Report has one list of problems, each with a Code. The status
// page, /status, dsctl status and the metric ds_problem show that list, and /healthz and /readyz share its facts.
//
// Programs rely on the verdict of each view. So a problem that is new to a view is a warning there, and the page of
// one container ranks some problems differently (container.go).
//
// The router judges its standby (standby.go), because a dead archiver reports nothing. The lag is the age of the
// restore point, and at least the time since that point arrived, so no clock hides a stall. Of the probes, only
// /healthz and /readyz fail for it. Rejected: the distance to the archive's newest point, which is zero when the
// primary is dead; failing the probes that restart or route, which would hinder a promotion.
package health
