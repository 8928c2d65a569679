package server

import (
	"crypto/tls"
	"net"

	"golang.org/x/sys/unix"
)

// cork has the system fill packets across several writes, until uncork is called. An answer that is
// sent piece by piece would have a small packet after each.
func cork(nc net.Conn) (uncork func()) {
	setTCP(nc, unix.TCP_CORK, 1)
	return func() { setTCP(nc, unix.TCP_CORK, 0) }
}

// boundUnsent has the system take no more than so many bytes to send that it cannot send yet. Linux would take
// 4 MB from a connection, and count them as memory of the container.
func boundUnsent(nc net.Conn, bytes int) { setTCP(nc, unix.TCP_NOTSENT_LOWAT, bytes) }

// setTCP sets an option, if it can: without these, packets are only smaller, or buffers larger.
func setTCP(nc net.Conn, option, value int) {
	if secured, ok := nc.(*tls.Conn); ok {
		nc = secured.NetConn()
	}
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, option, value) })
}
