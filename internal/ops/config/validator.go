package config

import (
	"fmt"
	"strings"

	"github.com/hashicorp/go-multierror"
)

// validator parses settings and collects their errors and warnings.
type validator struct {
	text     map[string]string // by flag: the given text, or else the default
	given    map[string]bool   // the flags that the command line or the environment sets
	origin   map[string]string // by flag: the directive that has set it, as a prefix for messages
	reserved int64             // bytes of the process's memory that are for its servers
	all      *multierror.Error
	invalid  []string // the flags that have an error
	warnings []string // do not prevent startup
}

// warn records a setting that is valid but probably a mistake.
func (f *validator) warn(setting, format string, args ...any) {
	f.warnings = append(f.warnings, fmt.Sprintf("%s--%s (%s): %s", f.origin[setting], setting, envName(setting), fmt.Sprintf(format, args...)))
}

// add records an error in a setting. The text should name the problem and the remedy.
func (f *validator) add(setting, format string, args ...any) {
	f.invalid = append(f.invalid, setting)
	f.err(fmt.Errorf("%s--%s (%s): %s", f.origin[setting], setting, envName(setting), fmt.Sprintf(format, args...)))
}

func (f *validator) err(err error) { f.all = multierror.Append(f.all, err) }

// result returns nil, or one error that lists all errors.
func (f *validator) result(program string) error {
	if f.all == nil {
		return nil
	}
	f.all.ErrorFormat = func(list []error) string {
		var b strings.Builder
		noun := "error"
		if len(list) > 1 {
			noun = "errors"
		}
		fmt.Fprintf(&b, "%s: %d %s in the settings, not starting:", program, len(list), noun)
		for _, err := range list {
			b.WriteString("\n  - " + err.Error())
		}
		b.WriteString("\n  see " + program + " --help, or --help-all for a setting that it omits")
		return b.String()
	}
	return f.all
}

// envName returns the environment variable of a flag.
func envName(flag string) string {
	return "DS_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}
