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

// Command is the action that the command line selects.
type Command int

// The commands.
const (
	Serve       Command = iota
	Healthcheck         // query the running process and report its health in the exit status
	Done                // --help or --version was printed
)

// commands are the subcommands of both programs. All flags are global, so that healthcheck sees --ops.
type commands struct {
	Version     kong.VersionFlag `env:"-" help:"Print the version and exit."`
	Run         struct{}         `cmd:"" default:"1" help:"Run the service (the default)."`
	Healthcheck struct{}         `cmd:"" help:"Query the running process on its ops port. Exit status: 0 healthy, 1 unhealthy. Needs no shell."`
}

// program describes one program to kong.
type program struct {
	name, about, version string
	flags                any // pointer to a struct with commands and flags embedded
}

// Summary describes the settings for the startup log.
type Summary struct {
	Settings string // non-default settings as flags, with secrets redacted
	Unknown  string // DS_ environment variables that match no setting
	// Warnings has one line for each setting that is probably a mistake. It is no slice, because the exported
	// embed.ServerNode contains a Summary and must stay comparable.
	Warnings string
}

// LogStart logs message with the version and the settings, followed by any warnings.
func (s *Summary) LogStart(log *zap.Logger, message string) {
	log.Info(message, zap.String("version", build.Version()), zap.String("settings", s.Settings))
	if s.Unknown != "" {
		log.Warn("ignoring environment variables that match no setting", zap.String("unknown", s.Unknown))
	}
	for warning := range strings.Lines(s.Warnings) {
		log.Warn(strings.TrimSpace(warning))
	}
}

// nonDefaultSettings formats the non-default settings as flags, for the log. The values of flags tagged
// secret are redacted.
func nonDefaultSettings(k *kong.Kong) string {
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

// parse fills in the flags. Syntax errors of the command line are collected too, so that an unknown flag
// hides no other error.
func (p program) parse(args []string, out io.Writer, f *validator) (Command, Summary, error) {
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
				os.Unsetenv(name) // DS_READ= in a .env file selects the default
			}
		}
		if value, ok := core[flag.Name]; ok {
			flag.Default, flag.HasDefault = value, true
		}
	}
	ctx, err := k.Parse(filterArgs(k, args, f))
	switch {
	case done:
		return Done, Summary{}, nil
	case err != nil:
		f.err(err)
		return Done, Summary{}, f.result(p.name)
	case strings.HasPrefix(ctx.Command(), "healthcheck"):
		return Healthcheck, Summary{}, nil
	}
	return Serve, Summary{Settings: nonDefaultSettings(k), Unknown: strings.Join(unknownVariables(k), ", ")}, nil
}

// filterArgs reports and removes the arguments at which kong would stop: unknown flags and words, and flags
// without a value.
func filterArgs(k *kong.Kong, args []string, f *validator) []string {
	var list []string
	for len(args) > 0 {
		arg, rest := args[0], args[1:]
		if !strings.HasPrefix(arg, "-") {
			if slices.Contains([]string{"run", "healthcheck"}, arg) {
				list = append(list, arg)
			} else {
				f.err(fmt.Errorf("unexpected argument %q", arg))
			}
			args = rest
			continue
		}
		known, alone := findFlag(k, arg)
		if known && alone && !strings.Contains(arg, "=") && len(rest) > 0 && (rest[0] == "yes" || rest[0] == "no") {
			list, args = append(list, arg+"="+rest[0]), rest[1:] // a boolean in Redis' syntax
			continue
		}
		words := args[:1]
		if !alone && len(rest) > 0 && !strings.HasPrefix(rest[0], "--") && (known || rest[0] != "healthcheck") {
			words = args[:2]
		}
		switch {
		case !known:
			f.err(fmt.Errorf("%s is unknown%s", arg, suggestFlag(k, arg)))
		case !alone && len(words) == 1:
			f.err(fmt.Errorf("%s needs a value", arg))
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
		if (flag.Name == name || slices.Contains(flag.Aliases, name)) && strings.HasPrefix(arg, "--") {
			return true, hasValue || flag.IsBool()
		}
	}
	return false, hasValue
}
