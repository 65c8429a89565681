// Package status defines the store's status reports and their encoding.
//
// They are the replies to DS SERVERS, CONVERGED, WHY, RESIZE and SCRUB. The core encodes them, and the
// router decodes them for clients and metrics.
package status
