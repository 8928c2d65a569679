package history

import (
	"encoding/hex"
	"slices"
	"strconv"

	"lockstep/compat/internal/jsonline"
)

// A run appends millions of events. So their lines are written here field by field, exactly as
// encoding/json writes an Event. TestLines fails for a field that is missing here.

// appendLine appends e's line, without its end.
func (e *Event) appendLine(b []byte) []byte {
	b = jsonline.AppendInt(b, `{"at":`, e.At)
	b = jsonline.OptionalInt(b, `,"start":`, e.Start)
	b = jsonline.AppendText(append(b, `,"kind":`...), string(e.Kind))
	b = jsonline.OptionalText(b, `,"cell":`, e.Cell)
	b = jsonline.OptionalText(b, `,"handle":`, e.Handle)
	b = jsonline.OptionalInt(b, `,"node":`, int64(e.Node))
	b = jsonline.OptionalText(b, `,"name":`, e.Name)
	b = jsonline.OptionalText(b, `,"text":`, e.Text)
	b = jsonline.OptionalText(b, `,"error":`, e.Error)
	b = jsonline.OptionalText(b, `,"topic":`, e.Topic)
	b = jsonline.OptionalInt(b, `,"partition":`, int64(e.Partition))
	b = jsonline.OptionalInt(b, `,"n":`, e.N)
	b = jsonline.OptionalInt(b, `,"offset":`, e.Offset)
	b = jsonline.OptionalInt(b, `,"to":`, e.To)
	if e.Record != nil {
		b = e.Record.appendTo(append(b, `,"record":`...))
	}
	if e.Batch != nil {
		b = e.Batch.appendTo(append(b, `,"batch":`...))
	}
	if e.State != nil {
		b = e.State.appendTo(append(b, `,"state":`...))
	}
	if e.Answer != nil {
		b = e.Answer.appendTo(append(b, `,"answer":`...))
	}
	b = appendCounts(b, e.Counts)
	b = optionalTrue(b, `,"idempotent":true`, e.Idempotent)
	b = jsonline.OptionalText(b, `,"group_id":`, e.Group)
	b = optionalTrue(b, `,"committed":true`, e.Committed)
	b = jsonline.OptionalText(b, `,"writer":`, e.Writer)
	b = jsonline.OptionalText(b, `,"on":`, string(e.On))
	b = jsonline.OptionalInt(b, `,"within":`, e.Within)
	b = jsonline.OptionalText(b, `,"timestamp_type":`, e.TimestampType)
	return append(b, '}')
}

func optionalTrue(b []byte, field string, is bool) []byte {
	if !is {
		return b
	}
	return append(b, field...)
}

func appendCounts(b []byte, counts map[string]int64) []byte {
	if len(counts) == 0 {
		return b
	}
	names := make([]string, 0, len(counts))
	for name := range counts {
		names = append(names, name)
	}
	slices.Sort(names)
	for i, name := range names {
		if i == 0 {
			b = append(b, `,"counts":{`...)
		} else {
			b = append(b, ',')
		}
		b = jsonline.AppendInt(jsonline.AppendText(b, name), ":", counts[name])
	}
	return append(b, '}')
}

func (r *Record) appendTo(b []byte) []byte {
	b = r.Key.appendTo(append(b, `{"key":`...))
	b = r.Value.appendTo(append(b, `,"value":`...))
	for i, h := range r.Headers {
		if i == 0 {
			b = append(b, `,"headers":[`...)
		} else {
			b = append(b, ',')
		}
		b = jsonline.AppendText(append(b, `{"name":`...), h.Name)
		b = h.Value.appendTo(append(b, `,"value":`...))
		b = append(b, '}')
	}
	if len(r.Headers) > 0 {
		b = append(b, ']')
	}
	b = jsonline.AppendInt(b, `,"timestamp":`, r.Timestamp)
	b = optionalTrue(b, `,"partial":true`, r.Partial)
	return append(b, '}')
}

// appendTo appends null, a base64 string, or an object with len, sha256 and head (hex).
func (b Bytes) appendTo(to []byte) []byte {
	switch {
	case !b.set:
		return append(to, "null"...)
	case b.length == 0:
		return jsonline.AppendBytes(to, b.whole)
	}
	to = strconv.AppendInt(append(to, `{"len":`...), int64(b.length), 10)
	to = hex.AppendEncode(append(to, `,"sha256":"`...), b.sum[:])
	to = hex.AppendEncode(append(to, `","head":"`...), b.head)
	return append(to, `"}`...)
}

func (r *RawBatch) appendTo(b []byte) []byte {
	b = jsonline.AppendInt(b, `{"base_offset":`, r.BaseOffset)
	b = jsonline.AppendInt(b, `,"last_offset":`, r.LastOffset)
	b = jsonline.AppendInt(b, `,"leader_epoch":`, int64(r.LeaderEpoch))
	b = jsonline.AppendInt(b, `,"length":`, int64(r.Length))
	b = jsonline.AppendInt(b, `,"attributes":`, int64(r.Attributes))
	b = jsonline.AppendInt(b, `,"crc":`, int64(r.CRC))
	b = jsonline.AppendInt(b, `,"computed":`, int64(r.Computed))
	b = r.Body.appendTo(append(b, `,"body":`...))
	b = jsonline.OptionalInt(b, `,"producer":`, r.Producer)
	b = jsonline.OptionalText(b, `,"marker":`, r.Marker)
	return append(b, '}')
}

func (a *Answer) appendTo(b []byte) []byte {
	b = jsonline.AppendInt(b, `{"code":`, int64(a.Code))
	b = jsonline.AppendInt(b, `,"high_watermark":`, a.HighWatermark)
	b = jsonline.AppendInt(b, `,"log_start":`, a.LogStart)
	b = jsonline.OptionalInt(b, `,"last_stable":`, a.LastStable)
	b = jsonline.AppendInt(b, `,"preferred":`, int64(a.Preferred))
	b = jsonline.AppendInt(b, `,"leader":`, int64(a.Leader))
	b = jsonline.AppendInt(b, `,"leader_epoch":`, int64(a.LeaderEpoch))
	return append(b, '}')
}

func (s *ReplicaState) appendTo(b []byte) []byte {
	b = jsonline.AppendText(append(b, `{"role":`...), s.Role)
	b = jsonline.AppendInt(b, `,"leader":`, int64(s.Leader))
	b = jsonline.AppendInt(b, `,"epoch":`, int64(s.Epoch))
	b = jsonline.AppendInt(b, `,"log_start":`, s.LogStart)
	b = jsonline.AppendInt(b, `,"high_watermark":`, s.HighWatermark)
	b = jsonline.AppendInt(b, `,"log_end":`, s.LogEnd)
	return append(b, '}')
}
