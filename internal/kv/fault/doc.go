// Package fault defines the operational errors that the store returns to clients, such as NOSERVER and
// BUSY.
//
// Errors caused by the request itself, such as a wrong number of arguments, are in internal/command and
// internal/frontend/resp.
package fault
