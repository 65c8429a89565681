package syncfilter

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Skip makes every sync succeed at once. That includes sync_file_range, which can wait for the disk too. The
// caller must have locked its goroutine to the thread.
func Skip() error {
	const succeed = unix.SECCOMP_RET_ERRNO // with the error number 0
	_, err := install(succeed, 0, unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNC_FILE_RANGE)
	return err
}

// IsSkipping reports whether the calling thread runs under the filter of Skip.
func IsSkipping() bool {
	const noFile = -1
	return unix.Fsync(noFile) == nil
}

// Notify hands every fsync and fdatasync to the returned file: see seccomp_unotify(2). It needs Linux 5.19.
// The caller must have locked its goroutine to the thread.
func Notify() (*os.File, error) {
	// Without the second flag, a signal would restart a sync.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	fd, err := install(unix.SECCOMP_RET_USER_NOTIF, flags, unix.SYS_FSYNC, unix.SYS_FDATASYNC)
	if err != nil {
		return nil, err
	}
	return os.NewFile(fd, "seccomp"), nil
}

// install adds a filter that answers the given system calls with action. It returns the result of seccomp(2).
func install(action uint32, flags uintptr, calls ...uint32) (uintptr, error) {
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // the number of the system call
	for _, call := range calls {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET, K: action})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})
	err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
	if err != nil {
		return 0, err
	}
	flags |= unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW // kernels before 5.16 otherwise slow down a filtered process
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	result, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(program)))
	if errno != 0 {
		return 0, errno
	}
	return result, nil
}
