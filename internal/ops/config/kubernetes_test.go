package config

import (
	"os"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// TestKubernetesFile checks that every DS_ variable in deploy/kubernetes.yaml is a setting.
func TestKubernetesFile(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	known := map[string]bool{}
	for _, flags := range []any{new(routerFlags), new(serverFlags)} {
		for _, flag := range kong.Must(flags, kong.DefaultEnvars("DS")).Model.Flags {
			known[strings.Join(flag.Envs, "")] = true
		}
	}
	for _, part := range strings.Split(string(text), "{name: DS_")[1:] {
		if name, _, _ := strings.Cut("DS_"+part, ","); !known[name] {
			t.Errorf("there is no setting %s", name)
		}
	}
}
