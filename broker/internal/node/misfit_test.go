package node

import (
	"context"
	"strings"
	"testing"
	"time"

	"lockstep/broker/internal/config"
)

// TestAnotherClustersData starts node 2 of a cluster on what node 2 of another one has stored. It
// ends and says why. The others have not taken anything from it, and go on with their own.
func TestAnotherClustersData(t *testing.T) {
	t.Parallel()
	nothing := func(*config.Config) {}
	other := startThree(t, nothing)
	for i := range other.stops {
		other.stop(i)
	}
	c := startThree(t, nothing)
	id := c.nodes[0].control.ClusterID()
	c.stop(1)
	wrong := *c.cfgs[1]
	wrong.DataDir = other.cfgs[1].DataDir
	n, err := Open(&wrong, "test", silent)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := n.Run(ctx); err == nil || !strings.Contains(err.Error(), "has the data of another cluster") {
		t.Errorf("node 2 on another cluster's data ended with %v", err)
	}
	c.start(1)
	c.until("node 2 is ready on its own data", func() bool { return c.nodes[1].notReady() == "" })
	if got := c.nodes[1].control.ClusterID(); got != id {
		t.Errorf("the cluster is %s now, it was %s", got, id)
	}
}
