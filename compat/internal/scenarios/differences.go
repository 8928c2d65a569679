package scenarios

import "lockstep/compat/internal/scenario"

// Differences are what targets are known to do otherwise than scenarios want: cells that show them pass, with that in the
// report. A reason names where the target says so: KIP-n is a Kafka Improvement Proposal, cwiki.apache.org/confluence/display/KAFKA.
// docs/suite-kafka.md has the same as a table for readers.
func Differences() scenario.Differences {
	out := scenario.Differences{
		{Target: "kafka", Scenario: "1.3", Seen: `^node \d, version (11|12|17): error <nil>, \d+ records, leader -1`,
			What: "a follower serves whoever asks it from Fetch version 11 on, also when leaders send nobody there",
			Why:  "KIP-392: the replica selector is about where a leader sends consumers, not about what followers answer"},
		{Target: "kafka", Scenario: "5.3", Client: "franz-go|confluent-.*|java.*",
			Seen: `^the reader does not go on after black hole \[client-2\]: `, What: whatSent, Why: whySent},
		{Target: "kafka", Scenario: "5.4", Client: "confluent-.*|java.*|kcat",
			Seen: `^the reader does not go on after node 2 isolated by black holes: `, What: whatStays, Why: whyStays},
		{Target: "kafka", Scenario: "5.4", Client: "kafka-python-3", Rare: true,
			Seen: `^the reader does not go on after node 2 isolated by black holes: `, What: whatStays, Why: whyStays},
		{Target: "kafka", Scenario: "5.8", Rare: true, What: whatKept, Why: whyKept,
			Seen: `^the writer does not go on after pause node 1: |^oracle 7, late: \(writer\): .*"pause node 1"`},
		{Target: "kafka", Scenario: "5.10", Client: "confluent-.*|java.*|kcat",
			Seen: `^the reader does not go on after one way: node 2 does not reach node 1: `, What: whatStays, Why: whyStays},
		{Target: "kafka", Scenario: "5.10", Client: "kafka-python-3|franz-go", Rare: true,
			Seen: `^the reader does not go on after one way: node 2 does not reach node 1: `, What: whatStays, Why: whyStays},
		{Target: "kafka", Scenario: "5.10", Rare: true,
			Seen: `^the reader does not go on after node 1 isolated`, What: whatHeld, Why: whyHeld},
		{Target: "kafka", Scenario: "5.10", Rare: true, What: whatKept, Why: whyKept,
			Seen: `^the writer does not go on after node 1 isolated|^oracle 7, late: \(writer\): .*"node 1 isolated`},
		{Target: "kafka", Scenario: "5.5", Seen: `^idle: the median record comes `, What: whatLate, Why: whyLate},
		{Target: "kafka", Scenario: "5.13", Rare: true,
			Seen: `^no progress of the writer with the old leader cut off: `, What: whatKept, Why: whyKept},
		{Target: "kafka", Scenario: "5.16", Seen: `^offset above the high watermark of a follower: .*: error OFFSET_OUT_OF_RANGE`,
			What: "a follower asked for an offset above the end of its log answers OFFSET_OUT_OF_RANGE at once, and does not wait",
			Why:  "KIP-392: a follower cannot tell an offset that it lacks from one that is not there; consumers then ask the leader"},
		{Target: "kafka", Scenario: "5.16", Seen: `^an older leader epoch is fenced: node \d names \{ID:-1 Epoch:-1\} as the leader`,
			What: "an answer that refuses does not name the leader below Fetch version 16",
			Why:  "KIP-951: the field is older, and brokers fill it from version 16 on"},
		{Target: "kafka", Scenario: "5.16", Seen: `^a question that a follower has held is answered as soon as its own high watermark moves: node \d answered`,
			What: whatLate, Why: whyLate},
		{Target: "kafka", Scenario: "5.21", Seen: `^partition \d did not lag, but its (writer|reader)`, What: whatWaits, Why: whyWaits},
		{Target: "kafka", Scenario: "5.21", Rare: true, Seen: `^waiting for records written later, while node \d does not hear their leader: `,
			What: whatWaits, Why: whyWaits},
		{Target: "kafka", Scenario: "7.1", Client: "confluent-.*", Rare: true, What: whatUnheard, Why: whyUnheard,
			Seen: `, where nothing is broken: .*Failed to end transaction: .* in an invalid state`},
		{Target: "kafka", Scenario: "7.6", Client: "java-3|confluent-.*", Seen: `^oracle 1[01], (open|torn): |^the client cannot abort: `, What: whatLateEnd, Why: whyLateEnd},
		{Target: "kafka", Scenario: "7.8", Client: "java-3|confluent-.*", Seen: `^oracle 12, offset: `,
			What: "a transaction's offsets that arrive late replace those of the next one, and the group goes back", Why: whyLateEnd},
		{Target: "kafka", Scenario: "7.9", Seen: `^the client cannot go on: `, What: whatLateAdd, Why: whyLateAdd},
		{Target: "kafka", Scenario: "7.10", Client: "java-3|confluent-.*", Seen: `^oracle 1[01], (open|torn): |^the client cannot abort: `, What: whatLateEnd, Why: whyLateEnd},
		{Target: "kafka", Scenario: "7.7", Seen: `^oracle 11, torn: `,
			What: "an operator who aborts a transaction in one partition tears it: the client commits the rest",
			Why:  "KIP-664: WriteTxnMarkers writes into that partition alone, and the coordinator does not hear of it"},
		{Target: "kafka", Scenario: "5.19", Seen: `^node 2 does not answer after its restart: `,
			What: "a broker that starts where it reaches no controller takes no connections",
			Why:  "KIP-631: it opens its listeners for clients when it has the cluster's metadata and the controller has heard of it"},
	}
	// Of what raw sessions see beside the clients.
	for _, id := range []string{"5.12", "5.13", "5.14", "5.15"} {
		out = append(out,
			scenario.Difference{Target: "kafka", Scenario: id, Seen: `^oracle 4, above-high-watermark:`, Rare: true, What: whatAbove, Why: whyAbove},
			scenario.Difference{Target: "kafka", Scenario: id, Seen: `^oracle 5, fell: .* the replica's high watermark fell`, Rare: true, What: whatFell, Why: whyFell},
			scenario.Difference{Target: "kafka", Scenario: id, Seen: `^oracle 5, out-of-range: .* is said to be out of range to a session`, Rare: true, What: whatBehind, Why: whyBehind})
	}
	for _, id := range []string{"7.4", "7.11", "7.12"} {
		out = append(out, scenario.Difference{Target: "kafka", Scenario: id, Rare: true, What: whatStableFell, Why: whyStableFell,
			Seen: `^oracle 14, fell: .*, with its high watermark$|^oracle 14, misfit: .*, like the high watermark, but a transaction that began before it ends later$`})
	}
	for _, id := range []string{"5.22", "5.23"} {
		out = append(out, scenario.Difference{Target: "kafka", Scenario: id, What: whatCut, Why: whyCut,
			Seen: `^the (writer|reader), .* stood still for .*; expected 2s at most|^a new producer for .*; expected 2s at most|^a new producer for .* did not get through: `})
	}
	// Where the follower is dead for longer than a client takes to ask who is there.
	for _, id := range []string{"5.2", "5.4", "5.6", "5.12", "5.14", "5.18", "5.19", "9.1", "10.5"} {
		out = append(out, scenario.Difference{Target: "kafka", Scenario: id, Client: "kafka-python-3", Rare: true, What: whatStranded, Why: whyStranded,
			Seen: `^no progress of the reader |^the reader does not go on after .* was healed: |^waiting for (offset \d+( of compat-.*)?|everything below offset \d+) \(reader,|^driver kafka-python-3 did not exit |^oracle 8, undelivered: .* \(reader\)|^oracle 7, .*the reader`})
	}
	return out
}

// What several scenarios show.
const (
	whatAbove = "an answer that is made while the high watermark moves names the older one, below records that it has"
	whyAbove  = "a broker takes the high watermark for the answer, and then reads the log up to what it is by then"
	whatFell  = "a replica's high watermark falls when it is started again, becomes the leader, or follows a new one that knows less. It rises again when the leader hears what is committed"
	whyFell   = "it is written down every 5 s (replica.high.watermark.checkpoint.interval.ms), and a new leader waits for its followers' fetches to raise it: KIP-207"

	whatStableFell = "a replica's last stable offset falls with its high watermark, also into a transaction that has ended"
	whyStableFell  = "KIP-207: the high watermark falls after a start or an election, and the last stable offset is never above it"

	whatBehind = "a replica that is behind answers OFFSET_OUT_OF_RANGE to a session that another replica has given more"
	whyBehind  = "KIP-392: the same as above; consumers ask the leader whether their offset is there"

	whatStays = "readers stay with a follower that is cut off from its leader, and get nothing, until their next metadata refresh (5 minutes)"
	whyStays  = "KIP-392: a follower does not tell readers that it hears nobody, it answers that there is nothing new; franz-go is set to ask the leader again every few seconds, and is told of another replica"

	whatSent = "the leader sends readers back to a follower that they cannot reach, for as long as it hears that follower itself"
	whySent  = "KIP-392: the replica selector knows racks and what is in sync, and nothing of who came back empty-handed"

	whatKept = "writers wait until their requests time out when a leader is cut off from its peers, or frozen. Some wait for more than a minute"
	whyKept  = "KRaft: a broker does not step down when it hears no controller; it takes records that it cannot commit, and names itself to whoever asks it for metadata"

	whatWaits = "nothing is committed in the partitions that a cut-off follower follows, for half a minute"
	whyWaits  = "until replica.lag.time.max.ms is over the follower is in sync, and acks=all waits for all that are; Raft waits for a majority"

	whatCut = "with one link between two brokers cut, writers stand still, and readers with them; new producers wait or give up"
	whyCut  = "brokers and controllers talk over their own links only, and until a broker that cannot fetch falls out of sync acks=all waits for it"

	whatHeld = "readers stay with a leader that is cut off from its peers, unless it had sent them away. They get nothing until their next metadata refresh"
	whyHeld  = "KRaft: as with writers; a new leader sends nobody to a follower (KIP-392) before that has fetched from it, and answers that there is nothing new"

	whatLate = "a follower hears what is committed with the answer to its next fetch. The leader holds that until there are records, or half a second is over"
	whyLate  = "KAFKA-9952: leaders no longer answer as soon as the high watermark moves; replica.fetch.wait.max.ms bounds the delay"

	whatLateEnd = "a request to commit that arrives late commits the next transaction, also against the client's will"
	whyLateEnd  = "KIP-890: in protocol 1 transactions of a producer share their epoch, so that coordinators cannot tell which one a request is about"

	whatLateAdd = "a late request to add a partition begins a transaction that the client does not know of. When its time is over, the client is replaced"
	whyLateAdd  = "KIP-890: in protocol 1 transactions of a producer share their epoch; the coordinator aborts what is open for too long, and raises it"

	whatUnheard = "a producer of librdkafka that aborts soon after a commit may end for good"
	whyUnheard  = "a commit is answered before its markers are written, and until then the next transaction's partitions are refused; librdkafka still asks to abort that, of which the coordinator has not heard"

	whatStranded = "kafka-python 3 reads nothing until its next metadata refresh (5 minutes) once its follower died and came back"
	whyStranded  = "metadata leaves dead brokers out; the leader sends the consumer to one that its metadata lacks, and kafka-python 3.0 asks the leader again instead of asking for newer metadata"
)
