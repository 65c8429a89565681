package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/distributedstorage/ds/internal/sys/build"
	"github.com/distributedstorage/ds/internal/sys/certs"
	"github.com/distributedstorage/ds/internal/sys/secret"
)

// Exit statuses. For usage errors kong exits with 80.
const (
	exitOK     = 0
	exitNo     = 1 // the command ran, and its result is negative
	exitFailed = 2
)

type cli struct {
	Addr         string        `help:"The router's client port. Of several, separated by commas, the first that serves is used." default:"127.0.0.1:6379" env:"DS_ADDR" placeholder:"HOST:PORT"`
	User         string        `help:"Who has the password." env:"DS_USER"`
	Password     string        `help:"What the router's requirepass asks for; for dev: what it will ask for." env:"DS_PASSWORD,DS_REQUIREPASS"`
	PasswordFile string        `help:"Holds that password." env:"DS_PASSWORD_FILE,DS_REQUIREPASS_FILE" placeholder:"FILE"`
	TLS          bool          `name:"tls" help:"Connect over TLS. This and the next three also hold for copy --from rediss://…" env:"DS_TLS"`
	CACert       string        `name:"cacert" help:"The authority that the router's certificate is from; without it those that this host trusts." env:"DS_CACERT" placeholder:"FILE"`
	Cert         string        `help:"A certificate to show, if the router asks for one." env:"DS_CERT" placeholder:"FILE"`
	Key          string        `help:"Its key." env:"DS_KEY" placeholder:"FILE"`
	Timeout      time.Duration `help:"How long to wait for a router; 30s for backup and restore. If given, it also limits scrub, converged --wait and may-stop --wait." default:"5s" env:"DS_TIMEOUT"`
	JSON         bool          `help:"Write JSON, for scripts." env:"DS_JSON"`

	Version kong.VersionFlag `help:"Show the version."`

	Dev       devCmd       `cmd:"" help:"Run a router and its servers in this process, on one folder, until Ctrl-C."`
	Status    statusCmd    `cmd:"" help:"Say how the store is, and what to do. Exit status: 0 all is well, 1 it needs a person, 2 the router does not answer."`
	Servers   serversCmd   `cmd:"" help:"Show the state of every server."`
	Routers   routersCmd   `cmd:"" help:"Show the routers of a group, or have another one lead."`
	Why       whyCmd       `cmd:"" help:"Show where a key's copies are, and who is owed it."`
	Converged convergedCmd `cmd:"" help:"Tell whether all copies are equal. Exit status: 0 yes, 1 no, 2 it could not be found out."`
	MayStop   mayStopCmd   `cmd:"" help:"Tell whether a program can be stopped and no client notices. Exit status: 0 yes, 1 no, 2 it could not be found out."`
	Resize    resizeCmd    `cmd:"" help:"Change the number of servers or copies while clients work, or show how far that is."`
	Scrub     scrubCmd     `cmd:"" help:"Verify all values on the servers' disks now, and repair corrupt ones. Exit status: 0 all are intact, 1 some are not or it was not completed, 2 it could not be found out."`
	Keys      keysCmd      `cmd:"" help:"List the keys of a database that can be seen right now."`
	Backup    backupCmd    `cmd:"" help:"Write all keys to a file, as they are at one moment, while clients go on."`
	Restore   restoreCmd   `cmd:"" help:"Write the keys of a file to the store."`
	Copy      copyCmd      `cmd:"" help:"Copy another store or a Redis to this one while clients use it, until Ctrl-C."`
	Certs     certsCmd     `cmd:"" help:"Make certificates for the router's --tls-port."`
	Export    exportCmd    `cmd:"" help:"Write a backup as JSON Lines, or as commands."`
}

// session is the environment in which a command runs.
type session struct {
	ctx    context.Context
	cli    *cli
	out    io.Writer
	notes  io.Writer // standard error: progress and diagnostics
	status int
	tls    *tls.Config // for connections over TLS

	timeoutSet bool // --timeout or DS_TIMEOUT was given
}

type exit int

// run executes a command line and returns the exit status.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) (status int) {
	defer func() {
		switch e := recover().(type) {
		case nil:
		case exit:
			status = int(e)
		default:
			panic(e)
		}
	}()
	var c cli
	parser := kong.Must(&c, kong.Name("dsctl"),
		kong.Description("Look into a DistributedStorage, or run a whole one in a folder."),
		kong.UsageOnError(), kong.Writers(stdout, stderr), kong.Vars{"version": "dsctl " + build.Version()},
		kong.NamedMapper("verbatim", kong.MapperFunc(decodeVerbatim)),
		kong.Exit(func(code int) { panic(exit(code)) }))
	chosen, err := parser.Parse(args)
	parser.FatalIfErrorf(err)

	s := &session{ctx: ctx, cli: &c, out: stdout, notes: stderr, timeoutSet: hasTimeout(chosen)}
	return runInterruptibly(ctx, gracePeriod(chosen.Selected().Name), stderr, func() int {
		err := s.prepare()
		if err == nil {
			err = chosen.Run(s)
		}
		if err != nil {
			fmt.Fprintf(stderr, "dsctl: %s\n", s.explain(err))
			return exitFailed
		}
		return s.status
	})
}

// prepare checks the common flags and reads the files that they name.
func (s *session) prepare() (err error) {
	c := s.cli
	if strings.Contains(c.Addr, "://") || !strings.HasPrefix(c.Addr, "/") && strings.Contains(c.Addr, "@") {
		// The address is not repeated: it may hold a password.
		return errors.New("--addr takes HOST:PORT, not a URL: use --user, --password-file and --tls for the rest")
	}
	if c.Password == "" && c.PasswordFile != "" {
		if c.Password, err = secret.Read(c.PasswordFile); err != nil {
			return fmt.Errorf("the password can't be read: %w", err)
		}
	}
	s.tls, err = certs.Client(c.CACert, c.Cert, c.Key)
	return err
}

// hasTimeout reports whether the user has chosen a timeout.
func hasTimeout(chosen *kong.Context) bool {
	return os.Getenv("DS_TIMEOUT") != "" ||
		slices.ContainsFunc(chosen.Path, func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == "timeout" })
}

// decodeVerbatim keeps every byte of a key or file name. Kong's own decoder replaces bytes that are not UTF-8.
func decodeVerbatim(ctx *kong.DecodeContext, target reflect.Value) error {
	token, err := ctx.Scan.PopValue("string")
	if err == nil {
		target.SetString(fmt.Sprint(token.Value))
	}
	return err
}
