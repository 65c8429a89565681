package config

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// TestComposePassesSettingsOn checks that every setting in .env reaches the containers, except for
// addresses, paths and identities, which docker-compose.yml sets itself.
func TestComposePassesSettingsOn(t *testing.T) {
	file, err := os.ReadFile("../../../docker-compose.yml")
	if err != nil {
		t.Fatal(err)
	}
	others, err := os.ReadFile("../../../deploy/three-routers.yml")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?m)^ +- (DS_\w+)$`).FindAllSubmatch(file, -1) {
		if name := string(m[1]); name != "DS_ALONE" && !strings.Contains(string(others), "\n  "+name+":\n") {
			t.Errorf("deploy/three-routers.yml does not pass on %s", name)
		}
	}
	fixed := []string{"DS_SERVERS", "DS_OPS", "DS_DATA", "DS_SECRET_FILE", "DS_REQUIREPASS_FILE", "DS_ROUTER", "DS_NUMBER", "DS_ZONE", "DS_ZONE_FILE", "DS_ROUTERS", "DS_MEMBER"}
	for _, c := range []struct {
		flags   any
		list    string // matches a variable in docker-compose.yml
		repeats int
	}{
		{new(routerFlags), `(?m)^ +- (DS_\w+)$`, 1}, {new(serverFlags), `, (DS_\w+)\b`, 3},
	} {
		var passed, want []string
		for _, m := range regexp.MustCompile(c.list).FindAllSubmatch(file, -1) {
			passed = append(passed, string(m[1]))
		}
		for _, flag := range kong.Must(c.flags, kong.DefaultEnvars("DS")).Model.Flags {
			for _, name := range flag.Envs {
				if !slices.Contains(fixed, name) {
					want = append(want, slices.Repeat([]string{name}, c.repeats)...)
				}
			}
		}
		slices.Sort(passed)
		slices.Sort(want)
		passed = slices.DeleteFunc(passed, func(name string) bool { return slices.Contains(fixed, name) })
		if !slices.Equal(passed, want) {
			t.Errorf("%v: docker-compose.yml passes on\n%v\nand there are\n%v", reflect.TypeOf(c.flags), passed, want)
		}
	}
}
