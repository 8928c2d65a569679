package shard

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"lockstep/broker/internal/shardlog"
	"lockstep/broker/internal/vfs"
)

// Where the disk has damaged more than entries, a log cannot be opened, and it is not known what is missing. Then this replica begins with
// an empty log, as after the loss of its disk (join.go), and gets all from the others. The damaged log stays on the disk beside the new one.
//
// Such a replica does not tell others that it has nothing. So none of them concludes that there is nothing, and two such replicas do not
// take each other's word for what they lack.

const asideSuffix = ".damaged" // and a number, from the second on

// setAside gives the directory of a damaged log another name, and returns that.
func setAside(o Options) (aside string, err error) {
	before, err := asides(o)
	if err != nil {
		return "", err
	}
	aside = o.logDir() + asideSuffix
	for n := 2; slices.Contains(before, filepath.Base(aside)); n++ {
		aside = fmt.Sprint(o.logDir(), asideSuffix, n)
	}
	fsys := o.disk()
	return aside, errors.Join(fsys.Rename(o.logDir(), aside), fsys.SyncDir(o.Dir))
}

func (o Options) disk() vfs.FS {
	if o.FS == nil {
		return vfs.OS()
	}
	return o.FS
}

// asides are the damaged logs that lie beside a shard's.
func asides(o Options) (found []string, err error) {
	names, err := o.disk().ReadDir(o.Dir)
	for _, name := range names {
		if strings.HasPrefix(name, filepath.Base(o.logDir())+asideSuffix) {
			found = append(found, name)
		}
	}
	return found, err
}

// votesLost returns an error if the log has entries and no term. Raft notes its term first, so the file with it and the votes is gone.
func (s *Shard) votesLost() error {
	term, err := storedUint(s.raftLog, keyCurrentTerm)
	last, lerr := s.raftLog.LastIndex()
	if err := errors.Join(err, lerr); err != nil || term > 0 || last <= 1 || len(s.replicas) == 1 { // form begins with entry 1
		return err
	}
	return fmt.Errorf("%w: it has %d entries, and the term and votes are lost", shardlog.ErrDamaged, last)
}

// openAgain opens a shard whose log was found damaged, with an empty log in the place of that.
func openAgain(o Options, why error) (*Shard, error) {
	if len(o.Replicas) == 1 {
		return nil, fmt.Errorf("%w; there is no other node to get it from: restore this node's data directory from a backup", why)
	}
	aside, err := setAside(o)
	if err != nil {
		return nil, errors.Join(why, err)
	}
	if o.Log != nil {
		o.Log.Error("the disk has damaged the log of this replica, which begins again with what other nodes have: delete the damaged log when this node is ready", "damaged", aside, "error", why)
	}
	return open(o)
}

// errSetAside is the answer to others that ask what this replica has.
var errSetAside = errors.New("the log of this replica was damaged, and it has nothing yet of what the others have")

// errNobodyHas ends a replica whose damaged log may be the only one.
var errNobodyHas = errors.New("the disk has damaged the log of this replica, and no other node has anything of it: restore all nodes from a backup")

// errForsaken ends a replica whose damaged log nobody can mend. The next start gets the shard from the others.
var errForsaken = errors.New("the disk has damaged the log of this replica, and others lead the shard without it")

// outlived reports whether this replica has failed as it has committed entries that the others have not. Without fsync they may have lost them
// when all nodes lost their power. With it, somebody has to find out whose data is old.
func (s *Shard) outlived() bool { return !s.sync && errors.Is(s.Failed(), shardlog.ErrCommitted) }

// forsake closes the log of a replica that cannot go on with it, and sets it aside.
func (s *Shard) forsake(err error) error {
	if cerr := s.raftLog.Close(); cerr != nil {
		return errors.Join(err, cerr)
	}
	aside, aerr := s.leaveLog()
	if aerr != nil {
		return errors.Join(err, aerr)
	}
	s.logger.Warn("this replica gets the shard from the others when this node is started again: delete the log that it had when it is ready", "log", aside)
	return fmt.Errorf("shard %d: start this node again, which gets the shard from the others, and delete %s when it is ready: %w", s.id, aside, err)
}
