// Package config defines the settings of the router and the server, and reads them from flags and environment
// variables. It reports all errors at once.
//
// Each setting has one row, a Setting, which points to a field of Router or Server. Its flag, variable, help
// and CONFIG parameter, and the comparison between routers, follow from that row. The components get the
// whole struct. Only a rule that involves several settings or a file needs more code, in resolve.
package config
