// Package secret owns the files that secrets are read from.
package secret
