package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// Ports are taken from below the range from which systems pick a connection's own port (32768 and
// up on Linux). Else a node that restarts may find its port taken by somebody's outgoing
// connection.
const (
	lowestPort  = 12000
	highestPort = 31000
)

// lastPort is the port that was looked at last in this process. Ports are not held while nobody
// listens on them, so each is given out once, to one cluster. Starting at a random place makes two
// runs on one machine unlikely to meet.
var lastPort = struct {
	sync.Mutex
	at int
}{at: lowestPort + rand.IntN(highestPort-lowestPort)}

// FreePorts finds n ports on the loopback address that nobody listens on. Another program may take one in the meantime.
func FreePorts(n int) ([]int, error) {
	lastPort.Lock()
	defer lastPort.Unlock()
	var out []int
	for tries := 0; len(out) < n; tries++ {
		if tries > highestPort-lowestPort {
			return nil, errors.New("no free ports on the loopback address")
		}
		lastPort.at++
		if lastPort.at >= highestPort {
			lastPort.at = lowestPort
		}
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", lastPort.at))
		if err != nil {
			continue
		}
		l.Close()
		out = append(out, lastPort.at)
	}
	return out, nil
}
