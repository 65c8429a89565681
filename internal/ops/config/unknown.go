package config

import (
	"os"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"
	"github.com/alecthomas/kong"
)

// unknownVariables lists the environment variables that look like settings and are none, each with
// the one that may have been meant. They are no faults: others may use such names too. Kubernetes
// makes DS_ROUTER_PORT for a service ds-router.
func unknownVariables(k *kong.Kong) (list []string) {
	var known []string
	for _, flag := range k.Model.Flags {
		known = append(known, flag.Envs...)
	}
	for _, pair := range os.Environ() {
		name, _, _ := strings.Cut(pair, "=")
		if strings.HasPrefix(name, "DS_") && !slices.Contains(known, name) {
			list = append(list, name+meant(name, known))
		}
	}
	slices.Sort(list)
	return list
}

// meant names the nearest of the known names, or nothing if none is near.
func meant(name string, known []string) string {
	nearest, least := "", len(name)/3+1 // changes of one letter
	for _, k := range known {
		if n := levenshtein.ComputeDistance(name, k); n < least {
			nearest, least = k, n
		}
	}
	if nearest == "" {
		return ""
	}
	return " (did you mean " + nearest + "?)"
}

// meantFlag is meant for a flag of the command line.
func meantFlag(k *kong.Kong, arg string) string {
	var known []string
	for _, flag := range k.Model.Flags {
		known = append(known, "--"+flag.Name)
	}
	name, _, _ := strings.Cut(arg, "=")
	return meant(name, known)
}
