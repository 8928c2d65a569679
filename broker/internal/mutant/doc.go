// Package mutant plants bugs in the broker, to check the compatibility suite (`make mutants`). Some
// cell must catch each bug. One that none catches is a hole in the suite.
//
// Each Bug is a mistake that somebody could really make, in one line where it would be made:
//
//	if mutant.Is(mutant.AckBeforeQuorum) {
//		s.tell(f.batches, nil)
//	}
//
// An ordinary build has none of them. Is is always false there, and the compiler removes what
// depends on it. So no environment variable can bring it back (a test looks into the binary). With
// the build tag `mutants`, the variable LOCKSTEP_MUTANT chooses one bug by its name for the life of
// the process. Without the variable that build behaves as an ordinary one. An unknown name ends the
// process with status 2 and the list.
//
// Read bugs.go for the list, and harm.go for the few that need more than a line.
package mutant
