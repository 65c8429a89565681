package config

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/sys/build"
)

// Command is what the command line asks for.
type Command int

// The commands.
const (
	Serve       Command = iota
	Healthcheck         // ask the running program whether it is healthy, tell by the exit status
	Done                // --help or --version was answered
)

// commands stand beside the flags of either program. All flags are global, so that
// healthcheck knows --ops.
type commands struct {
	Version     kong.VersionFlag `env:"-" help:"Print the version and exit."`
	Run         struct{}         `cmd:"" default:"1" help:"Run the program (the default)."`
	Healthcheck struct{}         `cmd:"" help:"Ask the running program on its ops port whether it is healthy; exit 0 or 1. Needs no shell."`
}

// program describes one program to kong.
type program struct {
	name, about, version string
	flags                any // pointer to a struct with commands and flags embedded
}

// Summary is what the log tells of the settings when a program starts.
type Summary struct {
	Settings string // those that are not the default, as flags, without secrets
	Unknown  string // environment variables that look like settings
	// Warnings has one line for each setting that is probably a mistake. It is no slice, because the exported
	// embed.ServerNode contains a Summary and must stay comparable.
	Warnings string
}

// Tell begins the log of a program.
func (s *Summary) Tell(log *zap.Logger, what string) {
	log.Info(what, zap.String("version", build.Version()), zap.String("settings", s.Settings))
	if s.Unknown != "" {
		log.Warn("there are variables in the environment that are no settings of this program", zap.String("unknown", s.Unknown))
	}
	for warning := range strings.Lines(s.Warnings) {
		log.Warn(strings.TrimSpace(warning))
	}
}

// settings is the settings that are not the default, as flags, for the log. Those with the tag
// secret keep their value.
func settings(k *kong.Kong) string {
	var list []string
	for _, flag := range k.Model.Flags {
		value := fmt.Sprint(flag.Target)
		switch {
		case flag.IsBool() && value == "false", flag.Name == "help", value == flag.Default:
			continue
		case flag.Tag.Has("secret"):
			value = "(secret)"
		}
		list = append(list, "--"+flag.Name+"="+value)
	}
	return strings.Join(list, " ")
}

// parse fills the flags. Faults of the command line itself are gathered too: an unknown flag hides
// no other fault.
func (p program) parse(args []string, out io.Writer, f *faults) (Command, Summary, error) {
	done := false
	k, err := kong.New(p.flags,
		kong.Name(p.name), kong.Description(p.about), kong.Vars{"version": p.name + " " + p.version},
		kong.DefaultEnvars("DS"), kong.Writers(out, out), kong.Exit(func(int) { done = true }),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}))
	if err != nil {
		return Done, Summary{}, fmt.Errorf("settings of %s: %w", p.name, err)
	}
	core := coreDefaults()
	for _, flag := range k.Model.Flags {
		for _, name := range flag.Envs {
			if os.Getenv(name) == "" {
				os.Unsetenv(name) // DS_READ= in a file .env means the default
			}
		}
		if value, ok := core[flag.Name]; ok {
			flag.Default, flag.HasDefault = value, true
		}
	}
	ctx, err := k.Parse(accepted(k, args, f))
	switch {
	case done:
		return Done, Summary{}, nil
	case err != nil:
		f.err(err)
		return Done, Summary{}, f.result(p.name)
	case strings.HasPrefix(ctx.Command(), "healthcheck"):
		return Healthcheck, Summary{}, nil
	}
	return Serve, Summary{Settings: settings(k), Unknown: strings.Join(unknownVariables(k), ", ")}, nil
}

// accepted notes and leaves out what kong would stop at: unknown flags and words, and flags
// without their value.
func accepted(k *kong.Kong, args []string, f *faults) []string {
	var list []string
	for len(args) > 0 {
		arg, rest := args[0], args[1:]
		if !strings.HasPrefix(arg, "-") {
			if slices.Contains([]string{"run", "healthcheck"}, arg) {
				list = append(list, arg)
			} else {
				f.err(fmt.Errorf("%q is not understood", arg))
			}
			args = rest
			continue
		}
		known, alone := findFlag(k, arg)
		if known && alone && !strings.Contains(arg, "=") && len(rest) > 0 && (rest[0] == "yes" || rest[0] == "no") {
			list, args = append(list, arg+"="+rest[0]), rest[1:] // a switch as Redis writes it
			continue
		}
		words := args[:1]
		if !alone && len(rest) > 0 && !strings.HasPrefix(rest[0], "--") && (known || rest[0] != "healthcheck") {
			words = args[:2]
		}
		switch {
		case !known:
			f.err(fmt.Errorf("%s is unknown%s", arg, meantFlag(k, arg)))
		case !alone && len(words) == 1:
			f.err(fmt.Errorf("%s lacks its value", arg))
		default:
			list = append(list, words...)
		}
		args = args[len(words):]
	}
	return list
}

// findFlag reports whether a flag exists, and whether it is complete without the next word.
func findFlag(k *kong.Kong, arg string) (known, alone bool) {
	name, _, hasValue := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
	if arg == "-h" || name == "help" {
		return true, true
	}
	for _, flag := range k.Model.Flags {
		if flag.Name == name && strings.HasPrefix(arg, "--") {
			return true, hasValue || flag.IsBool()
		}
	}
	return false, hasValue
}
