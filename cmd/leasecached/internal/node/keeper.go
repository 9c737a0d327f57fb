package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/shard/consensus"
	"github.com/leasecache/leasecache/shard/single"
)

// keeper stores epochs and notes; see server.Keeper.
type keeper interface {
	server.Keeper
	Close() error
}

// openKeeper sets c.keeper and, without --ephemeral, c.member. After an error there
// is nothing to close.
func (c *Command) openKeeper(ctx context.Context) error {
	if c.Config.Ephemeral {
		k, err := c.openEphemeral()
		if err == nil {
			c.keeper = k
		}
		return err
	}
	m, err := c.openMember(ctx)
	if errors.Is(err, consensus.ErrLocked) {
		err = fmt.Errorf("%w: use another --data-dir, or --ephemeral", err)
	}
	if err != nil {
		if m != nil {
			err = errors.Join(err, m.Stop(context.Background()))
		}
		return err
	}
	c.member, c.keeper = m, &clusterKeeper{m.Keeper(), m}
	return nil
}

// suggestDataDir adds the remedy to an error about a data directory that is read-only for this user.
func (c *Command) suggestDataDir(err error) error {
	var at *fs.PathError
	if c.Config.Ephemeral || !errors.As(err, &at) || !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EROFS) {
		return err
	}
	// The error must concern a path in or above the data directory, and not, for example, --auth-file.
	if !isWithin(at.Path, c.Config.DataDir) && !isWithin(c.Config.DataDir, at.Path) {
		return err
	}
	return fmt.Errorf("%w: use a --data-dir that this user can write, or --ephemeral to store nothing on disk", err)
}

func isWithin(path, dir string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// clusterKeeper is the keeper of a member. Close also stops the member.
type clusterKeeper struct {
	*consensus.Keeper
	member *member
}

func (a *clusterKeeper) Close() error {
	a.Keeper.Close()
	return a.member.Stop(context.Background())
}

// openEphemeral makes a keeper that stores nothing on disk.
func (c *Command) openEphemeral() (*single.Keeper, error) {
	cfg := &c.Config
	k, err := single.Ephemeral(single.Options{
		ClusterID:  cfg.ClusterID,
		Node:       ifGiven(cfg, "node-id", cfg.NodeID),
		Shards:     ifGiven(cfg, "shards", cfg.Shards),
		SessionTTL: ifGiven(cfg, "session-ttl", cfg.SessionTTL),
		Logger:     c.log,
	}, cfg.VolatileIntents)
	if err != nil {
		return nil, err
	}
	if cfg.VolatileIntents {
		c.log.Warn("nothing is stored on disk: after a restart the node does not know which writers may still commit")
	} else {
		c.log.Warn("nothing is stored on disk: tokens do not survive a restart, and write intents are rejected")
	}
	return k, nil
}

// ifGiven returns value if the setting was set, and zero for a default: the settings of
// an existing cluster take precedence over defaults.
func ifGiven[T any](c *config.Config, name string, value T) (_ T) {
	if c.IsGiven(name) {
		return value
	}
	return
}
