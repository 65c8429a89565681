// Package secret reads and creates password and shared secret files, and hides passwords from the process
// list.
package secret
