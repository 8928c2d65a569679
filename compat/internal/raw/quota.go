package raw

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Quota limits what a user writes and reads, in bytes a second; 0: there is no such limit.
type Quota struct {
	User string
	// EachClient: each client id of the user has a limit of its own. Else they share one.
	EachClient  bool
	Write, Read float64
}

// SetQuotas sets quotas, and removes limits that are 0. This broker must be the controller where the target insists on that
// (kerr.NotController).
func (c *Conn) SetQuotas(ctx context.Context, quotas ...Quota) error {
	req := kmsg.NewPtrAlterClientQuotasRequest()
	for _, q := range quotas {
		entry := kmsg.NewAlterClientQuotasRequestEntry()
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: "user", Name: kmsg.StringPtr(q.User)})
		if q.EachClient {
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: "client-id"})
		}
		entry.Ops = []kmsg.AlterClientQuotasRequestEntryOp{
			{Key: "producer_byte_rate", Value: q.Write, Remove: q.Write == 0}, {Key: "consumer_byte_rate", Value: q.Read, Remove: q.Read == 0}}
		req.Entries = append(req.Entries, entry)
	}
	r, err := c.Do(ctx, req, -1)
	if err != nil {
		return err
	}
	for _, got := range r.(*kmsg.AlterClientQuotasResponse).Entries {
		if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
			return fmt.Errorf("set a quota: %w: %s", err, text(got.ErrorMessage))
		}
	}
	return nil
}
