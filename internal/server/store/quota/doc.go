// Package quota tracks a volume's memory and disk usage, and decides when writes must be refused and how
// much memory the value cache may use.
package quota
