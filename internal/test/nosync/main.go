// Command nosync runs a program in which syncs take no time:
//
//	go run ./internal/test/nosync go test ./embed/stories
//
// A test on a real disk cannot observe the effect of a sync, because the page cache outlives a killed process.
// It observes only its duration, which depends on all other programs that write to the disk. The tests of
// power losses and of failed syncs use a simulated file system, and are not affected.
//
// Where the system refuses the filter, the program runs with real syncs.
package main

import (
	"log"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"github.com/distributedstorage/ds/internal/test/syncfilter"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("nosync: ")
	if len(os.Args) < 2 {
		log.Fatal("usage: nosync PROGRAM [ARGUMENT...]")
	}
	path, err := exec.LookPath(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	runtime.LockOSThread() // the filter belongs to the thread that replaces the process
	err = syncfilter.Skip()
	if err != nil {
		log.Print("syncs stay real: ", err)
	}
	log.Fatal(syscall.Exec(path, os.Args[1:], os.Environ()))
}
