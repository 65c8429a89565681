package config

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func TestAnnounce(t *testing.T) {
	group := "--member=0 --secret-file=" + filepath.Join(t.TempDir(), "secret") + " --routers=a:7500,b:7500,c:7500 "
	for flags, want := range map[string]string{
		"--sentinel=26379":                                        ":26379 []",
		"--sentinel=off --announce=a":                             " []",
		"--cluster --announce=[::1]:7000":                         " [[::1]:7000]",
		"--cluster --announce=::1":                                " [::1]",
		group + "--sentinel=:26379":                               ":26379 [a b c]",
		group + "--sentinel=:26379 --announce=db,db:6380,db:6381": ":26379 [db db:6380 db:6381]",
		group + "--routers=a:1,a:2,a:3":                           " []", // nothing is announced
	} {
		r, err := router(t, strings.Fields(flags)...)
		if got := fmt.Sprintf("%s %v", r.Sentinel, r.Announce); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", flags, got, err, want)
		}
	}
	for flags, want := range map[string]string{
		"--sentinel=6379":                                 "is also the address of --clients",
		"--sentinel=yes":                                  "is not an address",
		"--sentinel-name=a,b":                             "is not a name",
		"--sentinel=26379 --other-site=a,b":               "is not an address that clients can connect to",
		"--cluster --announce=0.0.0.0":                    "is not an address that clients can connect to",
		"--cluster --announce=:6379":                      "is not an address that clients can connect to",
		"--cluster --announce=redis://a":                  "is not an address that clients can connect to",
		"--cluster --announce=a,b":                        "one address for each router",
		"--sentinel=26379 --announce=a:50000":             "would announce port 26379 as 70000",
		group + "--cluster --announce=a":                  "one address for each router",
		group + "--cluster --announce=db,db:6379,db:6380": "two routers would be announced as db:6379",
		group + "--sentinel=26379 --routers=a:1,a:2,a:3":  "two routers would be announced as a:6379",
	} {
		_, err := router(t, strings.Fields(flags)...)
		wantErrors(t, err, []string{want})
	}
}

func TestOtherSite(t *testing.T) {
	for flags, want := range map[string]Announced{
		"--sentinel=26379":                         {},
		"--other-site=west":                        {}, // it has no effect
		"--sentinel=26379 --other-site=west":       {Host: "west"},
		"--sentinel=26379 --other-site=west:50000": {Host: "west", Port: 50000}, // its Sentinel port is not announced
	} {
		r, err := router(t, strings.Fields(flags)...)
		if err != nil || r.OtherSite != want {
			t.Errorf("%s: got %v, %v; want %v", flags, r.OtherSite, err, want)
		}
	}
}
