// Package types links the data types that have packages of their own. A package that looks up commands in
// command.Table, or that reads values of any type, imports it for that effect.
package types
