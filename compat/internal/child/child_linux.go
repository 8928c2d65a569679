package child

import "syscall"

// Attributes puts a child in a group of its own, as Ctrl-C is for the suite, which then closes its
// children. It also has the kernel kill the child when the suite dies without closing anything.
func Attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
