// Package browser tests the status page in Chromium. It is a package of its own so that the unit tests do
// not compile the browser driver.
//
//test:compat
package browser
