// Package lograte owns how often a log says the same thing, so that no fault fills a disk.
package lograte
