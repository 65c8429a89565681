package router

import (
	"context"
	"errors"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

var errNotServing = errors.New("the router is not serving yet")

// query is an internal client connection that receives the reply to one status request.
type query struct{ reply chan queryReply }

type queryReply struct {
	code step.ReplyCode
	body []byte
}

func (q query) Reply(r *step.Reply, body []byte) {
	q.reply <- queryReply{r.Code, append([]byte(nil), body...)} // buffered for the single reply
}

func (query) Flush(*netpoll.WriteBatch) {}

func (r *Router) queryCore(ctx context.Context, op step.Op, arg ...byte) ([]byte, error) {
	if !r.isServing() {
		return nil, errNotServing
	}
	q := query{reply: make(chan queryReply, 1)}
	conn := r.Attach(q)
	defer r.Detach(conn)
	r.step([]step.Input{{Kind: step.InRequest, Op: op, Conn: conn, Args: command.Args{Value: arg}}})
	select {
	case a := <-q.reply:
		if a.code == step.ReplyFault {
			return nil, errors.New("the core refused the status query")
		}
		return a.body, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Servers returns the state of every server, as DS SERVERS does.
func (r *Router) Servers(ctx context.Context) ([]status.ServerStatus, error) {
	body, err := r.queryCore(ctx, step.OpServers)
	if err != nil {
		return nil, err
	}
	return status.DecodeServers(body)
}

// Convergence returns the convergence status, as DS CONVERGED does.
func (r *Router) Convergence(ctx context.Context) (status.Convergence, error) {
	body, err := r.queryCore(ctx, step.OpConverged)
	if err != nil {
		return status.Convergence{}, err
	}
	return status.DecodeConvergence(body)
}

// Resizing returns the progress of rebalancing, as DS RESIZE does.
func (r *Router) Resizing(ctx context.Context) (status.Resizing, error) {
	show := status.Resize{Duplication: status.SameDuplication}
	body, err := r.queryCore(ctx, step.OpResize, status.AppendResize(nil, show)...)
	if err != nil {
		return status.Resizing{}, err
	}
	return status.DecodeResizing(body)
}

// Leads returns nil once the router serves clients. A single router is always the leader.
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
