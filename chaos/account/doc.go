// Package account holds the results of chaos scenarios, decides whether they passed, and formats them as a
// table or JSON.
package account
