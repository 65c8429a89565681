package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"go.yaml.in/yaml/v3"
)

// kubernetesSchemas is a Go module that carries the schemas of each release of Kubernetes.
const kubernetesSchemas = "sigs.k8s.io/kubectl-validate@v0.0.4"

// schema is what OpenAPI says of a value.
type schema struct {
	Ref        string `json:"$ref"`
	AllOf      []schema
	Type       string
	Properties map[string]schema
	Items      *schema
	Required   []string
	Kinds      []struct{ Group, Version, Kind string } `json:"x-kubernetes-group-version-kind"`
}

// TestKubernetesFile: deploy/kubernetes.yaml has nothing that Kubernetes does not know, and our settings.
func TestKubernetesFile(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	dir := schemasOf(t, "1.28")
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc map[string]any
		if err := d.Decode(&doc); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		version, _ := doc["apiVersion"].(string)
		kind, _ := doc["kind"].(string)
		for _, fault := range newKinds(t, dir, version).judge(kind, doc) {
			t.Errorf("%s %v: %s", kind, doc["metadata"], fault)
		}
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

func schemasOf(t *testing.T, release string) string {
	cmd := exec.Command("go", "mod", "download", "-json", kubernetesSchemas)
	cmd.Dir = t.TempDir() // apart from this module, which does not need it
	out, err := cmd.Output()
	var module struct{ Dir string }
	if err := errors.Join(err, json.Unmarshal(out, &module)); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(module.Dir, "pkg/openapiclient/builtins", release)
}

// kinds are the schemas of one group of kinds, by name.
type kinds map[string]schema

func newKinds(t *testing.T, dir, version string) kinds {
	path := filepath.Join(dir, "apis", version+".json")
	if !strings.Contains(version, "/") {
		path = filepath.Join(dir, "api", version+".json")
	}
	text, err := os.ReadFile(path)
	var api struct{ Components struct{ Schemas kinds } }
	if err := errors.Join(err, json.Unmarshal(text, &api)); err != nil {
		t.Fatal(err)
	}
	return api.Components.Schemas
}

func (k kinds) judge(kind string, doc any) []string {
	for _, s := range k {
		if len(s.Kinds) == 1 && s.Kinds[0].Kind == kind {
			return k.faults("", doc, &s)
		}
	}
	return []string{"there is no such kind"}
}

// faults compares a value with its schema: types, unknown fields, and those that are missing.
func (k kinds) faults(at string, v any, s *schema) (list []string) {
	for s.Ref != "" || len(s.AllOf) == 1 {
		if s.Ref == "" {
			s = &s.AllOf[0]
			continue
		}
		next := k[s.Ref[strings.LastIndexByte(s.Ref, '/')+1:]]
		s = &next
	}
	switch v := v.(type) {
	case map[string]any:
		for name, field := range v {
			if of, ok := s.Properties[name]; ok {
				list = append(list, k.faults(at+"."+name, field, &of)...)
			} else if s.Properties != nil {
				list = append(list, "unknown field "+at+"."+name)
			}
		}
		for _, name := range s.Required {
			if _, ok := v[name]; !ok {
				list = append(list, "missing field "+at+"."+name)
			}
		}
	case []any:
		for i := range v {
			if s.Items == nil {
				return append(list, at+" is no list")
			}
			list = append(list, k.faults(fmt.Sprint(at, "[", i, "]"), v[i], s.Items)...)
		}
	default:
		if is := map[string]string{"string": "string", "int": "integer", "bool": "boolean"}[fmt.Sprintf("%T", v)]; s.Type != "" && s.Type != is {
			list = append(list, fmt.Sprintf("%s is %v, not of type %s", at, v, s.Type))
		}
	}
	return list
}
