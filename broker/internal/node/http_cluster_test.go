package node

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/overview"
	"lockstep/broker/internal/rafttransport"
)

// asks returns a function that asks a node for /cluster.
func (c *three) overview(i int, query string) *overview.View {
	c.t.Helper()
	resp, err := http.Get("http://" + c.cfgs[i].HTTPListen + "/cluster" + query)
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	var v overview.View
	if err := json.NewDecoder(resp.Body).Decode(&v); err != nil || resp.StatusCode != http.StatusOK {
		c.t.Fatalf("status %d, %v", resp.StatusCode, err)
	}
	return &v
}

// TestClusterOverview looks at a cluster from each node, while all is well, without one node, and
// without a majority.
func TestClusterOverview(t *testing.T) {
	t.Parallel()
	c := startThree(t, func(*config.Config) {})
	const group = "<script>alert(1)</script>"
	write := c.behind(group, kgo.SeedBrokers(c.cfgs[0].Listen, c.cfgs[1].Listen, c.cfgs[2].Listen), kgo.ClientID("<b>reader"))

	for i := range c.nodes {
		var v *overview.View
		c.until("all is well, as each node sees it", func() bool {
			v = c.overview(i, "")
			return v.Status == overview.OK && len(v.Partitions.List) == 1 && len(v.Groups.List) == 1 && v.Groups.List[0].LagRecords == 4
		})
		p, g := v.Partitions.List[0], v.Groups.List[0]
		if v.Node != int32(i+1) || len(v.Nodes) != 3 || p.Leader < 1 || p.HighWatermark != 7 || len(p.Replicas) != 2 || v.Partitions.Total != 1 || v.Partitions.Matching != 1 {
			t.Errorf("%+v", v)
		}
		if g.Group != group || g.MemberCount != 1 || len(g.Members) != 1 || g.Members[0].ClientID != "<b>reader" || g.Members[0].Partitions != 1 || g.Members[0].LagRecords != 4 ||
			len(g.Partitions) != 1 || g.Partitions[0] != (overview.GroupPartition{Topic: "t", Offset: 3, LagRecords: 4}) {
			t.Errorf("%+v", g)
		}
		var in, out, clients int64
		for _, n := range v.Nodes {
			in, out, clients = in+n.ProduceRecords, out+n.FetchRecords, clients+n.Connections
			if n.State != overview.Ready || n.DiskBytes <= 0 || n.DiskUsableBytes <= 0 || n.Version != "test" || n.Address != c.cfgs[n.Node-1].Listen {
				t.Errorf("%+v", n)
			}
		}
		if in != 7 || out < 3 || clients == 0 {
			t.Errorf("%d records in, %d out, %d clients", in, out, clients)
		}
	}
	if v := c.overview(0, "?topic=t-1&group=other"); len(v.Partitions.List) != 0 || v.Partitions.Matching != 0 || v.Partitions.Total != 1 || len(v.Groups.List) != 0 || v.Groups.Total != 1 {
		t.Errorf("nothing matches: %+v", v)
	}

	leader := c.led().Leader
	behind := leader % 3
	asked := 3 - int(leader-1) - int(behind) // the third node

	// An older version has no such service. Others know who leads, and what they have themselves.
	c.nodes[leader-1].mux.Replace(rafttransport.ServiceOverview, nil)
	c.until("another node tells of what an older version leads", func() bool {
		v := c.overview(asked, "")
		p := v.Partitions.List
		return v.Status == overview.OK && v.Nodes[leader-1].State == overview.Older && v.Partitions.WithoutLeader == 0 && v.Groups.Unknown &&
			len(p) == 1 && p[0].Leader == leader && p[0].ToldBy == int32(asked+1) && p[0].HighWatermark == 7
	})
	c.nodes[leader-1].mux.Replace(rafttransport.ServiceOverview, c.nodes[leader-1].board.answer)

	c.stop(int(behind))
	write(5)
	c.until("the stopped node lacks 5 records, as a follower tells", func() bool {
		v := c.overview(asked, "")
		n := v.Nodes[behind]
		return v.Status == overview.Warning && n.State == overview.Unreachable && n.LagRecords >= 5 && n.LagPartitions == 1 && !n.InSync && n.Connections == -1 &&
			v.Partitions.NotInSync == 1 && len(v.Partitions.List) == 1 && v.Partitions.List[0].Leader == leader
	})
	c.stop(int(leader - 1))
	c.until("a node alone says that it hears no leader", func() bool {
		v := c.overview(asked, "")
		return v.Status == overview.Critical && strings.Contains(v.Problems[0].Text, "no majority") && v.Partitions.WithoutLeader == 1 &&
			len(v.Partitions.List) == 1 && v.Partitions.List[0].Leader == -1 && v.Partitions.List[0].HighWatermark == 12 && v.Groups.Unknown
	})
}

// TestOtherSitesChangeNothing: a page of another site that the operator's browser shows asks for a
// change, as far as a browser lets it.
func TestOtherSitesChangeNothing(t *testing.T) {
	cfg := alone(t, t.TempDir())
	n, stop := runNode(t, cfg)
	defer stop()
	for deadline := time.Now().Add(10 * time.Second); n.notReady() != ""; time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal(n.notReady())
		}
	}
	for site, want := range map[string]int{"cross-site": http.StatusForbidden, "": http.StatusConflict} { // a node alone can hand over to nobody
		req, err := http.NewRequest(http.MethodPost, "http://"+cfg.HTTPListen+"/admin/transfer?shard=0&to=2", nil)
		if err != nil {
			t.Fatal(err)
		}
		if site != "" {
			req.Header.Set("Sec-Fetch-Site", site)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("from %q: status %d, want %d", site, resp.StatusCode, want)
		}
	}
}

func TestOverviewRefusesBadQuestions(t *testing.T) {
	cfg := alone(t, t.TempDir())
	_, stop := runNode(t, cfg)
	defer stop()
	for query, want := range map[string]string{"?limit=0": "use 1 to 1000", "?limit=x": "use 1 to 1000", "?topics=a": "use topic, group and limit"} {
		var resp *http.Response
		for deadline := time.Now().Add(10 * time.Second); ; { // until the log is read
			var err error
			if resp, err = http.Get("http://" + cfg.HTTPListen + "/cluster" + query); err != nil {
				t.Fatal(err)
			}
			if resp.StatusCode != http.StatusServiceUnavailable || time.Now().After(deadline) {
				break
			}
			resp.Body.Close()
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode != http.StatusBadRequest || !strings.Contains(string(body), want) {
			t.Errorf("%s: status %d, %s", query, resp.StatusCode, body)
		}
	}
}
