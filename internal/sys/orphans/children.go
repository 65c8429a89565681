package orphans

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
)

// children has the processes of StartChild, at least until their Wait.
var children struct {
	sync.Mutex
	ids []int
}

// StartChild is cmd.Start for a program that calls Collect. It leaves the exit status to cmd.Wait.
func StartChild(cmd *exec.Cmd) error {
	children.Lock()
	defer children.Unlock()
	forgetCollectedLocked()
	if err := cmd.Start(); err != nil {
		return err
	}
	children.ids = append(children.ids, cmd.Process.Pid)
	return nil
}

// forgetCollectedLocked removes the children whose IDs may be used again. It asks anew, because without pidfds, Wait
// marks a process as done before it has collected it.
func forgetCollectedLocked() {
	children.ids = slices.DeleteFunc(children.ids, func(pid int) bool {
		p, err := os.FindProcess(pid)
		if err != nil {
			return true
		}
		defer p.Release()
		return errors.Is(p.Signal(syscall.Signal(0)), os.ErrProcessDone) // a zombie still accepts signals
	})
}
