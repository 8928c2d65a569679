package scenarios

import "lockstep/compat/internal/scenario"

// IDs are the numbers of all scenarios, in that order.
func IDs() []string {
	var ids []string
	for _, sc := range All() {
		ids = append(ids, sc.ID)
	}
	return ids
}

// All are the scenarios in the order in which one cluster runs them: the quiet ones first.
func All() []*scenario.Scenario {
	return []*scenario.Scenario{
		followerCommitted(), followerUncommitted(), leaderOnly(), commitWait(), preferredReplica(), cutOffPreferred(),
		threeNodes(), lagAndCatchUp(), leaderKilled(), tenConsumers(), minority(), readScaling(), linkDelay(),
		kafkaPython(), javaTools(), confluent(), kafkaTools(),
		linkRefused(), killEveryNode(), linkBlackHoled(), timeToResume(), followerDelay(),
		rollingRestart(), transferred(), paused(), badLink(), lopsidedCuts(),
		linearizable(), hopping(), overwritten(), wiped(), newLeaderBarrier(), protocolTraps(), belowTheLog(),
		allKilled(), restartedAlone(), lagging(), manyPartitions(), anyLinkCut(), randomLinksCut(), madeAgain(),
		transactions(), transactionLoop(), replacedProducers(), committedFromFollowers(), lateCommit(), abortedByOperator(), lateOffsets(),
		latePartitions(), lateCommitMoved(), transactionsTool(),
		transactionsUnderFaults(), transactionsUnderNodeFaults(), transactionsUnderLinkFaults(), transactionsRestored(), transactionsOnFullDisks(),
		committedOffsets(), groupMembers(), upgraded(), transactionsSwitchOn(), movedOver(),
		compacted(), quietTopics(), fullDisk(), damagedFiles(),
		wrongPassword(), rightTaken(), renewed(), sameAnswers(), closedUnderLoad(), quotas(),
	}
}
