// Package report writes the results of a chaos run as JSON and as an HTML page.
package report
