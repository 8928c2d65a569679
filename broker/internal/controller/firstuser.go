package controller

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"lockstep/broker/internal/login"
)

// firstUserAgain is the pause before --first-user-file is tried again.
const firstUserAgain = 5 * time.Second

// makeFirstUser makes the user of --first-user-file, unless the cluster has or had one. It tells where clients
// must log in and nobody can.
func (c *Controller) makeFirstUser(ctx context.Context) {
	told := ""
	c.AwaitCurrent(ctx)
	if c.Config.FirstUserFile != "" && c.Machine.now.Load().Users != nil {
		c.Log.Info("the cluster has its users already, so --first-user-file is not read: change passwords with kafka-configs.sh")
	}
	for c.awaitFormed(ctx) && c.Machine.now.Load().Users == nil {
		err := errors.New("clients must log in, and there are no users: set --first-user-file")
		if c.Config.FirstUserFile != "" {
			err = c.tryFirstUser(ctx)
		} else if !c.Config.AsksForPasswords() {
			return
		}
		if err != nil && err.Error() != told && ctx.Err() == nil {
			told = err.Error()
			c.Log.Error(told)
		}
		select {
		case <-ctx.Done():
		case <-time.After(firstUserAgain):
		}
	}
}

func (c *Controller) tryFirstUser(ctx context.Context) error {
	cmd, err := readFirstUser(c.Config.FirstUserFile)
	if err != nil {
		return err
	}
	if _, err := c.alterUsers(ctx, cmd); err != nil {
		return fmt.Errorf("make the user of --first-user-file: %w", err)
	}
	if name := cmd.Changes[0].User; c.FirstUser() == name {
		c.Log.Info("the cluster has its first user", "name", name)
	}
	return nil
}

// readFirstUser returns the command that makes the user of a file.
func readFirstUser(path string) (cmd alterUsers, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return cmd, fmt.Errorf("--first-user-file: %w", err)
	}
	// Some editors begin a file with U+FEFF, which nobody sees.
	name, password, ok := strings.Cut(strings.TrimRight(strings.TrimPrefix(string(text), "\ufeff"), "\r\n"), ":")
	if !ok || password == "" || strings.Contains(password, "\n") || login.CheckName(name) != nil {
		return cmd, fmt.Errorf("--first-user-file %s must hold one line of the form name:password", path)
	}
	cmd.First = true
	for _, m := range []login.Mechanism{login.SHA256, login.SHA512} {
		credential, err := login.NewCredential(m, password)
		if err != nil {
			return cmd, err
		}
		cmd.Changes = append(cmd.Changes, UserChange{User: name, Mechanism: m, Credential: &credential})
	}
	return cmd, nil
}
