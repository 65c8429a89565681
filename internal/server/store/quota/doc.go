// Package quota owns the limits of a volume: how much more its memory, or its disk, can take.
package quota
