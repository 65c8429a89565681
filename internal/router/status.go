package router

import (
	"context"
	"errors"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

var errNotServing = errors.New("the router is not serving yet")

// query is a connection of the router to itself, for one question.
type query struct{ answer chan queryAnswer }

type queryAnswer struct {
	code step.ReplyCode
	body []byte
}

func (q query) Reply(r *step.Reply, body []byte) {
	q.answer <- queryAnswer{r.Code, append([]byte(nil), body...)} // there is room for the one answer
}

func (query) Flush(*netpoll.WriteBatch) {}

func (r *Router) ask(ctx context.Context, op step.Op, arg ...byte) ([]byte, error) {
	if !r.isServing() {
		return nil, errNotServing
	}
	q := query{answer: make(chan queryAnswer, 1)}
	conn := r.Attach(q)
	defer r.Detach(conn)
	r.step([]step.Input{{Kind: step.InRequest, Op: op, Conn: conn, Value: arg}})
	select {
	case a := <-q.answer:
		if a.code == step.ReplyFault {
			return nil, errors.New("the core refused the question")
		}
		return a.body, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Servers is the state of every server, as DS SERVERS gives it.
func (r *Router) Servers(ctx context.Context) ([]status.ServerStatus, error) {
	body, err := r.ask(ctx, step.OpServers)
	if err != nil {
		return nil, err
	}
	return status.DecodeServers(body)
}

// Convergence is what DS CONVERGED gives.
func (r *Router) Convergence(ctx context.Context) (status.Convergence, error) {
	body, err := r.ask(ctx, step.OpConverged)
	if err != nil {
		return status.Convergence{}, err
	}
	return status.DecodeConvergence(body)
}

// Resizing is what DS RESIZE gives.
func (r *Router) Resizing(ctx context.Context) (status.Resizing, error) {
	show := status.Resize{Duplication: status.SameDuplication}
	body, err := r.ask(ctx, step.OpResize, status.AppendResize(nil, show)...)
	if err != nil {
		return status.Resizing{}, err
	}
	return status.DecodeResizing(body)
}

// Leads is nil once clients are served: there is no other router that could.
func (r *Router) Leads() error {
	if !r.isServing() {
		return errNotServing
	}
	return nil
}

func (r *Router) isServing() bool {
	select {
	case <-r.serving:
		return true
	default:
		return false
	}
}
