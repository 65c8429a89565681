// Package fakerouter owns a scripted stand-in for a router's client port.
//
// It is for tests of programs that speak to a router: it holds answers back, loses them, or gives those that
// a real store hardly ever gives. For a store that works see embedtest.
package fakerouter
