package process

import (
	"os/exec"
	"runtime"
	"sync"
	"syscall"

	"github.com/highwater-log/highwater/server/platform"
)

// StartChild starts cmd so that, on Linux, it is killed when the test process ends. A test that times out runs no
// cleanup.
func StartChild(cmd *exec.Cmd) error {
	cmd.SysProcAttr = platform.ChildAttributes(syscall.SIGKILL)
	cmd.SysProcAttr.Setpgid = false // an interrupt from the terminal must reach it too
	started := make(chan error)
	parentThread() <- func() { started <- cmd.Start() }
	return <-started
}

// parentThread runs functions on a thread that never exits. The kernel signals a child when the thread that started it
// exits, even if the process continues.
var parentThread = sync.OnceValue(func() chan<- func() {
	calls := make(chan func())
	go func() {
		runtime.LockOSThread()
		for call := range calls {
			call()
		}
	}()
	return calls
})
