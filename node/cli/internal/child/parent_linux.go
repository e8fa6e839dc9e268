package child

import "syscall"

// dieWithParent covers the command itself on a machine without a shell for the guard.
func dieWithParent(attributes *syscall.SysProcAttr) { attributes.Pdeathsig = syscall.SIGKILL }
