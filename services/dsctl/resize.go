package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/ops/health"
)

type resizeCmd struct {
	Servers     *int          `arg:"" optional:"" help:"Use servers 0 to N-1, all but those of --without. The new ones must be up, with empty volumes. Without anything: how far it is." placeholder:"N"`
	Duplication *int          `help:"Copies of each key beside the first." placeholder:"N"`
	Without     []int         `help:"Servers to empty, such as 2,5: those that will not come back, too. Without N, those that were left out stay so." placeholder:"N,…"`
	Plan        bool          `help:"Only say how much would move."`
	Stop        bool          `help:"Let nothing more begin to move."`
	Wait        bool          `help:"Wait until everything has moved, however long that takes; the router may be away for --timeout. Exit status 1: it was stopped."`
	Every       time.Duration `help:"How often it looks." default:"500ms" hidden:""`
}

// Run wishes for another number of servers or copies, or tells how far the last wish is.
func (r *resizeCmd) Run(s *session) error {
	changes := r.Servers != nil || r.Duplication != nil || r.Without != nil
	switch {
	case r.Stop && (changes || r.Plan || r.Wait):
		return errors.New("--stop stands alone")
	case r.Plan && r.Wait:
		return errors.New("--plan moves nothing that --wait could wait for")
	case r.Plan && !changes:
		return errors.New("--plan needs to know what for: a number of servers, --duplication or --without")
	}
	var size client.Size
	err := s.connected(0, false, func(ctx context.Context, c *client.Client) (err error) {
		var wish []string
		if r.Stop {
			wish = []string{"STOP"}
		} else if changes {
			if size, err = c.Resize(ctx); err != nil {
				return err
			}
			wish = r.wish(size)
			r.noteStrangers(s.notes, size)
		}
		size, err = c.Resize(ctx, wish...)
		return err
	})
	if err != nil {
		return refused(err)
	}
	if r.Plan {
		return s.show(size, func() { tellPlan(s.out, size) })
	}
	bar := newBar(s.notes, "copies")
	bar.before = size.Done
	if r.Wait {
		err = r.follow(s, &size, bar, func() bool { return size.Left == 0 || size.Stopped })
	} else if !changes && size.Left > 0 && !size.Stopped && size.Waits == "" { // its pace shows when something has moved
		looks := 0
		err = r.follow(s, &size, bar, func() bool { looks++; return size.Done > bar.before || size.Left == 0 || looks > 5 })
	}
	bar.end()
	if err != nil && s.ctx.Err() == nil { // after Ctrl-C it goes on by itself
		return refused(err)
	}
	if r.Wait && size.Left > 0 {
		s.status = exitNo
	}
	return s.show(size, func() { tellSize(s.out, size, bar.text(size.Done, size.Done+size.Left, time.Now())) })
}

// wish is what the router is asked for. Without a number of servers all else stays as it is.
func (r *resizeCmd) wish(size client.Size) []string {
	servers, without := size.Servers, size.Without
	if r.Servers != nil {
		servers, without = *r.Servers, ""
	}
	for _, n := range r.Without {
		without = strings.TrimPrefix(without+","+strconv.Itoa(n), ",")
	}
	wish := []string{strconv.Itoa(servers)}
	if r.Duplication != nil {
		wish = append(wish, "DUPLICATION", strconv.Itoa(*r.Duplication))
	}
	if without != "" {
		wish = append(wish, "WITHOUT", without)
	}
	if r.Plan {
		wish = append(wish, "PLAN")
	}
	return wish
}

// noteStrangers names numbers of --without that may be misspelt. They are no error: the same command must go
// through twice.
func (r *resizeCmd) noteStrangers(notes io.Writer, size client.Size) {
	for _, n := range r.Without {
		if n >= size.Servers && (r.Servers == nil || n >= *r.Servers) {
			fmt.Fprintf(notes, "--without %d changes nothing: the store's servers end at %d\n", n, size.Servers-1)
		}
	}
}

// follow looks again and again until done says so, and shows how far it is. Each time it connects anew,
// so that the router may restart meanwhile.
func (r *resizeCmd) follow(s *session, size *client.Size, bar *bar, done func() bool) (err error) {
	stopped := every(s.ctx, r.Every, func() bool {
		if done() {
			return true
		}
		bar.show(size.Done, size.Done+size.Left)
		err = s.connected(0, true, func(ctx context.Context, c *client.Client) (err error) {
			*size, err = latest(ctx, true, r.Every, func(ctx context.Context) (client.Size, error) { return c.Resize(ctx) },
				func(client.Size) bool { return true })
			return err
		})
		return err != nil
	})
	return cmp.Or(err, stopped)
}

// refused is the router's refusal in its own words.
func refused(err error) error {
	if !errors.Is(err, client.ErrRefused) {
		return err
	}
	_, text, _ := strings.Cut(err.Error(), "ERR ")
	if strings.HasPrefix(text, "unknown ") {
		return errors.New("the router is of a release that can't do this: upgrade it first")
	}
	return errors.New(cmp.Or(text, err.Error()))
}

func tellPlan(out io.Writer, size client.Size) {
	fmt.Fprintf(out, "%s of %s copies would move, about %s\n", health.Grouped(size.Left), health.Grouped(kv.Partitions*int64(size.Duplication+1)), sized(size.BytesLeft))
	if size.Duplication == 0 {
		fmt.Fprintln(out, "each key would be on one disk only")
	}
	if size.Waits != "" {
		fmt.Fprintln(out, "it would wait: "+size.Waits)
	}
}

func tellSize(out io.Writer, size client.Size, pace string) {
	fmt.Fprintf(out, "%d servers", size.Servers)
	if size.Without != "" {
		fmt.Fprintf(out, " without %s", size.Without)
	}
	fmt.Fprintf(out, ", %d copies of each key: ", size.Duplication+1)
	switch {
	case size.Left == 0:
		fmt.Fprintln(out, "everything is in its place")
		return
	case size.Stopped:
		fmt.Fprintln(out, "stopped")
	case size.Waits != "":
		fmt.Fprintln(out, "held up, "+size.Waits)
	default:
		fmt.Fprintln(out, "under way")
	}
	fmt.Fprintf(out, "%s; %s to go, about %s\n", pace, health.Grouped(size.Left), sized(size.BytesLeft))
}
