package main

import (
	"fmt"
	"regexp"
)

// expectation is where a bug is looked for first, and what a reason says that is of its kind. That
// names the oracle that must speak, or a scenario's own check.
type expectation struct {
	where cells
	shows *regexp.Regexp
}

// likely are quick clients of different make, which are tried before the rest.
const likely = "franz-go|kafka-python-3"

// stale is what oracle 6 says of reads that are not linearizable, and not where it cannot tell.
const stale = `oracle 6, (not-linearizable|own-write-unseen)`

func shows(text string) *regexp.Regexp { return regexp.MustCompile(text) }

// tests catch bugs that need more crashes than the suite has time for. There are no cells for these.
var tests = map[string]string{
	"frees-too-early":           "shard.TestReplacementAcrossEveryCrash",
	"removed-comes-back":        "shard.TestReplacementAcrossEveryCrash",
	"successor-aborts-commit":   "transaction.TestSimulation",
	"deposed-says-nothing-open": "shard.TestNothingOpenNeedsMajority",
}

// plan has an entry for each bug of the broker's list.
var plan = map[string]expectation{
	"serve-uncommitted":            {cells{`1\.4`, "franz-go"}, shows(`given a record|high watermark`)},
	"flipped-byte":                 {cells{`2\.1`, "franz-go"}, shows(`oracle [13],|(?i)crc|checksum`)},
	"restamped":                    {cells{`2\.1`, "franz-go"}, shows(`oracle [13], (differs|not-as-sent|two-values)`)},
	"epoch-not-stamped":            {cells{`2\.1`, "franz-go"}, shows(`epoch`)},
	"skips-half-batch":             {cells{`2\.1`, "franz-go"}, shows(`oracle [1358], (hole|missing|skipped|undelivered|raw-fetch)|nothing is given from offset`)},
	"ack-before-quorum":            {cells{`1\.4`, "franz-go"}, shows(`acknowledged that cannot`)},
	"loses-tail-on-restart":        {cells{`5\.18`, "franz-go"}, shows(`lost|oracle [1458],`)},
	"truncates-too-much":           {cells{`5\.13`, "franz-go"}, shows(`oracle [1345],|lost|KAFKA_STORAGE_ERROR|ended by itself`)},
	"forgets-hw-on-restart":        {cells{`5\.19`, "franz-go"}, shows(`records before its restart`)},
	"retry-duplicates":             {cells{`5\.15`, "franz-go"}, shows(`oracle 2,|stored twice`)},
	"forgets-producers":            {cells{`5\.15`, "franz-go"}, shows(`oracle 2,|stored twice`)},
	"stale-preferred":              {cells{`1\.6`, "franz-go"}, shows(`with the follower cut off.* still names`)},
	"prefers-itself":               {cells{`5\.16`, "franz-go"}, shows(`not even itself`)},
	"serves-when-off":              {cells{`1\.3`, "franz-go"}, shows(`NOT_LEADER|leader-only|switched off`)},
	"sleeps-through-commits":       {cells{`5\.16`, "franz-go"}, shows(`held is answered as soon as`)},
	"slow-commits":                 {cells{`5\.5`, "franz-go"}, shows(`told late`)},
	"unverified-leader":            {cells{`5\.11`, "franz-go"}, shows(stale)},
	"stale-linearizable":           {cells{`5\.11`, "franz-go"}, shows(stale)},
	"offsets-forgotten":            {cells{`8\.1`, "franz-go"}, shows(`committed offset is`)},
	"commit-plus-one":              {cells{`8\.1`, "kafka-python-3"}, shows(`committed offset is`)},
	"out-of-order":                 {cells{`5\.16`, "franz-go"}, shows(`order|correlation`)},
	"rebuilt-forgets-producers":    {cells{`5\.17`, "franz-go"}, shows(`rebuilt node: .*stored twice`)},
	"hw-steps-back":                {cells{`2\.1`, "franz-go"}, shows(`oracle 5, fell|oracle 4, above-high-watermark`)},
	"time-off-by-one":              {cells{`5\.16`, "franz-go"}, shows(`a time's offset`)},
	"withholds":                    {cells{`5\.11`, "franz-go"}, shows(stale)},
	"claims-more":                  {cells{`2\.1`, "franz-go"}, shows(`oracle 4, above-commit`)},
	"two-owners":                   {cells{`8\.2`, "franz-go"}, shows(`were both given partition|anything new of partition`)},
	"third-is-leader":              {cells{`2\.3`, "franz-go"}, shows(`writer does not go on`)},
	"epochs-fall-back":             {cells{`5\.24`, "confluent-kafka-python"}, shows(`does not go on after the topic was made again`)},
	"drops-newest":                 {cells{`9\.1`, "franz-go"}, shows(`oracle 16,`)},
	"early-tombstones":             {cells{`9\.1`, "franz-go"}, shows(`oracle 16,`)},
	"frees-too-early":              {cells{}, shows(`are missing`)},
	"removed-comes-back":           {cells{}, shows(`is there: true, was removed: true`)},
	"shows-open-transactions":      {cells{`7\.1`, "confluent-kafka-go"}, shows(`oracle 1[014],`)},
	"hides-what-was-aborted":       {cells{`7\.1`, "confluent-kafka-go"}, shows(`oracle 10,`)},
	"tears-transactions":           {cells{`7\.1`, "franz-go"}, shows(`oracle 11,`)},
	"hears-every-connection":       {cells{`7\.6`, "confluent-kafka-go"}, shows(`oracle 1[01],`)},
	"offsets-before-the-commit":    {cells{`7\.2`, "confluent-kafka-go"}, shows(`oracle 12,`)},
	"marker-left-out":              {cells{`7\.1`, "confluent-kafka-go"}, shows(`oracle 1[01],`)},
	"restore-forgets-aborted":      {cells{`7\.13`, "franz-go"}, shows(`oracle 10, aborted`)},
	"restore-forgets-open":         {cells{`7\.13`, "franz-go"}, shows(`oracle 1[04],`)},
	"successor-forgets-partitions": {cells{`7\.13`, "franz-go"}, shows(`oracle 1[14],`)},
	"successor-aborts-commit":      {cells{}, shows(`has two ends|was to end with`)},
	"offsets-outlive-abort":        {cells{`7\.2`, "confluent-kafka-go"}, shows(`oracle 12,`)},
	"takes-old-epoch":              {cells{`7\.3`, "confluent-kafka-go"}, shows(`oracle 13,|had taken its place`)},
	"deposed-says-nothing-open":    {cells{}, shows(`says that nothing is open`)},
	"quotas-are-advice":            {cells{`10\.6`, "confluent-kafka-python"}, shows(`the quota is not kept`)},
	"mends-with-damage":            {cells{`9\.4`, "franz-go"}, shows(`gives damaged records`)},
	"epochs-never-end":             {cells{`5\.16`, "franz-go"}, shows(`newest epoch ends`)},
}

// checkPlan makes sure that plan and the broker's list have the same bugs.
func checkPlan(all []bug) error {
	there := map[string]bool{}
	for _, b := range all {
		there[b.name] = true
		if plan[b.name].shows == nil {
			return fmt.Errorf("plan.go does not say how %s shows", b.name)
		}
	}
	for name := range plan {
		if !there[name] {
			return fmt.Errorf("plan.go has %s, which the broker does not know", name)
		}
	}
	return nil
}
