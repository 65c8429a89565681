package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/client"
)

type routersCmd struct {
	Action string `arg:"" optional:"" enum:"show,lead" default:"show" help:"show: who leads, and what the others lack. lead: have the router with that number lead; connections are closed once their answers are sent."`
	Router int    `arg:"" optional:"" default:"-1" help:"Its number."`
}

func (r *routersCmd) Run(s *session) error {
	if r.Action == "lead" && r.Router < 0 {
		return errors.New("which router is to lead? Give its number, as in: routers lead 1")
	}
	return s.connected(0, false, func(ctx context.Context, c *client.Client) error {
		if r.Action == "lead" {
			return c.Lead(ctx, r.Router)
		}
		list, err := c.Routers(ctx)
		if err != nil {
			return err
		}
		return s.show(list, func() { tableRouters(s.out, list) })
	})
}

func tableRouters(out io.Writer, list []client.Router) {
	if len(list) == 0 {
		fmt.Fprintln(out, "there is one router")
		return
	}
	columns(out, func(w io.Writer) {
		fmt.Fprintln(w, "ROUTER\tSTATE\tLACKS")
		for _, r := range list {
			lacks := fmt.Sprint(r.Lacks, " entries")
			if r.State == client.Away {
				lacks = unknown
			}
			fmt.Fprintf(w, "%d\t%s\t%s\n", r.Number, r.State, lacks)
		}
	})
}

// mayStopRouter judges a router: router-1, or router for the only one and the first.
func mayStopRouter(list []client.Router, name string) (v verdict, err error) {
	number, err := strconv.Atoi(strings.TrimPrefix(strings.TrimPrefix(name, "router"), "-"))
	if name == "router" {
		number, err = 0, nil
	}
	switch {
	case len(list) == 0 && name == "router":
		return verdict{Why: []string{"there is no other router: nobody is served while it is away"}}, nil
	case err != nil || number < 0 || number >= len(list):
		return v, errors.New("there is no " + name)
	}
	v.Why = []string{}
	for _, r := range list {
		if r.Number != number && r.State != client.Leads && r.State != client.Follows {
			v.Why = append(v.Why, fmt.Sprintf("router %d is %s", r.Number, r.State))
		}
	}
	v.MayStop = len(v.Why) == 0
	return v, nil
}
