// Package draw provides the distributions that the generators of seeded tests share.
package draw
