package router

import (
	"time"

	"github.com/distributedstorage/ds/internal/router/children"
)

// newChildEnv returns the environment of the archiver and of dumps.
func (p *frontend) newChildEnv() children.Env {
	return children.Env{
		Data: p.cfg.Data, Log: p.log, Program: p.cfg.Program,
		Archive: p.cfg.Archive, ArchiveKeep: p.cfg.ArchiveKeep, ArchiveForceKeep: p.cfg.ArchiveForceKeep,
		WallMillis:  func() int64 { return p.clock.wallMillis(time.Now()) },
		RoleChanged: func() <-chan struct{} { return p.role.load().changed },
		BackupDir:   p.cfg.BackupDir, DumpName: p.cfg.DumpName,
	}
}
