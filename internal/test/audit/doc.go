// Package audit owns the last look at a healed store.
//
// It reads what each server holds of every key while no other server is up. So no copy can hide
// behind another.
package audit
