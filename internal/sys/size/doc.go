// Package size parses and formats byte sizes such as 512mb or 4GiB.
package size
