// Package fault owns the errors that a client can meet in a healthy store, such as NOSERVER or
// BUSY.
//
// Errors in what a client sent, such as a wrong number of arguments, are in internal/command and
// internal/frontend/resp.
package fault
