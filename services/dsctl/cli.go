package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/build"
	"github.com/distributedstorage/ds/internal/certs"
	"github.com/distributedstorage/ds/internal/secret"
	"github.com/distributedstorage/ds/internal/transfer"
)

// Exit statuses. Usage errors end with kong's own, 80.
const (
	exitOK     = 0
	exitNo     = 1 // the answer is no
	exitFailed = 2
)

type cli struct {
	Addr         string        `help:"The router's client port (host:port)." default:"127.0.0.1:6379" env:"DS_ADDR" placeholder:"HOST:PORT"`
	User         string        `help:"Who has the password." env:"DS_USER"`
	Password     string        `help:"What the router's requirepass asks for; for dev: what it will ask for." env:"DS_PASSWORD,DS_REQUIREPASS"`
	PasswordFile string        `help:"Holds that password." env:"DS_PASSWORD_FILE,DS_REQUIREPASS_FILE" placeholder:"FILE"`
	TLS          bool          `name:"tls" help:"Connect over TLS. This and the next three also hold for copy --from rediss://…" env:"DS_TLS"`
	CACert       string        `name:"cacert" help:"The authority that the router's certificate is from; without it those that this host trusts." env:"DS_CACERT" placeholder:"FILE"`
	Cert         string        `help:"A certificate to show, if the router asks for one." env:"DS_CERT" placeholder:"FILE"`
	Key          string        `help:"Its key." env:"DS_KEY" placeholder:"FILE"`
	Timeout      time.Duration `help:"How long to wait for the router; with --wait: for everything." default:"5s" env:"DS_TIMEOUT"`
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
	Keys      keysCmd      `cmd:"" help:"List the keys of a database that can be seen right now."`
	Backup    backupCmd    `cmd:"" help:"Write all keys to a file, as they are at one moment, while clients go on."`
	Restore   restoreCmd   `cmd:"" help:"Write the keys of a file to the store."`
	Copy      copyCmd      `cmd:"" help:"Copy another store or a Redis to this one while clients use it, until Ctrl-C."`
	Certs     certsCmd     `cmd:"" help:"Make certificates for the router's --tls-port."`
	Export    exportCmd    `cmd:"" help:"Write a backup as JSON Lines, or as commands."`
}

// session is what a command runs with.
type session struct {
	ctx    context.Context
	cli    *cli
	out    io.Writer
	notes  io.Writer // what is not the answer
	status int
	tls    *tls.Config // for connections over TLS
}

type exit int

// run is the program: it gives the exit status.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) (status int) {
	defer func() {
		if e, ok := recover().(exit); ok {
			status = int(e)
		}
	}()
	var c cli
	parser := kong.Must(&c, kong.Name("dsctl"),
		kong.Description("Look into a DistributedStorage, or run a whole one in a folder."),
		kong.UsageOnError(), kong.Writers(stdout, stderr), kong.Vars{"version": "dsctl " + build.Version()},
		kong.Exit(func(code int) { panic(exit(code)) }))
	chosen, err := parser.Parse(args)
	parser.FatalIfErrorf(err)

	if c.Password == "" && c.PasswordFile != "" {
		if c.Password, err = secret.Read(c.PasswordFile); err != nil {
			fmt.Fprintf(stderr, "dsctl: the password can't be read: %v\n", err)
			return exitFailed
		}
	}

	s := &session{ctx: ctx, cli: &c, out: stdout, notes: stderr}
	if s.tls, err = certs.Client(c.CACert, c.Cert, c.Key); err != nil {
		fmt.Fprintf(stderr, "dsctl: %v\n", err)
		return exitFailed
	}
	if err := chosen.Run(s); err != nil {
		fmt.Fprintf(stderr, "dsctl: %s\n", explain(err, c.Addr))
		return exitFailed
	}
	return s.status
}

// explain adds what to do about an error.
func explain(err error, addr string) string {
	var nobody transfer.Unreachable
	var refusal transfer.Refusal
	switch {
	case errors.As(err, &nobody) && nobody.Host != addr: // what --from names
		return fmt.Sprintf("no store answers at %s, which --from names. In a container, 127.0.0.1 is the container itself: install dsctl on the host\n  (%v)", nobody.Host, err)
	case errors.As(err, &refusal) && (strings.HasPrefix(string(refusal), "NOAUTH") || strings.HasPrefix(string(refusal), "WRONGPASS")):
		return fmt.Sprintf("another password is wanted: give it with --password-file or DS_PASSWORD, that of --from as redis://:password@host\n  (%v)", err)
	case strings.Contains(err.Error(), "no router leads"):
		return fmt.Sprintf("the router at %s is up, but no router leads: dsctl status says more\n  (%v)", addr, err)
	case errors.As(err, &nobody):
		return explain(fmt.Errorf("%w: %v", client.ErrNoRouter, nobody), nobody.Host)
	case errors.Is(err, client.ErrNoRouter):
		return fmt.Sprintf("no router answers at %s: start one (make up, or dsctl dev), or give its address with --addr or DS_ADDR\n  (%v)", addr, err)
	case errors.Is(err, client.ErrAuth):
		return fmt.Sprintf("the router at %s wants another password: give it with --password-file or DS_PASSWORD\n  (%v)", addr, err)
	case errors.Is(err, client.ErrCanceled):
		return fmt.Sprintf("the router at %s took too long to answer: try again with a longer --timeout\n  (%v)", addr, err)
	}
	return err.Error()
}

// connected calls f with a started client of the database; with patience also while there is no
// connection yet.
func (s *session) connected(database int, patience bool, f func(context.Context, *client.Client) error) error {
	ctx, cancel := context.WithTimeout(s.ctx, s.cli.Timeout)
	defer cancel()
	first := ctx
	if !patience {
		// One attempt to connect is enough where nobody asked to wait.
		var stop context.CancelFunc
		first, stop = context.WithTimeout(ctx, min(s.cli.Timeout, time.Second))
		defer stop()
	}
	options := []client.Option{client.Database(database), client.User(s.cli.User), client.Password(s.cli.Password)}
	if s.cli.TLS {
		options = append(options, client.TLS(s.tls))
	}
	c := client.New(s.cli.Addr, options...)
	defer c.TurnOff()
	if err := c.Start(first); err != nil {
		return err
	}
	return f(ctx, c)
}
