package respserver

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/ops/config"
)

// RewriteConfig implements resp.Host. A leader writes no file, because it would then differ from those of the
// other routers.
func (h *host) RewriteConfig() (failure string) {
	switch {
	case len(h.cfg.Routers()) > 0:
		return "Rewriting config file: each of the three routers has its own, so change them yourself"
	case !h.cfg.Settings.HasFile():
		return "The server is running without a config file"
	}
	omitted, err := h.settings.rewriteFile()
	switch {
	case err != nil:
		return "Rewriting config file: " + err.Error()
	case len(omitted) > 0:
		return "Rewriting config file: it has all changes except " + strings.Join(omitted, ", ")
	}
	return ""
}

// rewriteFile writes the changed parameters to the configuration file. It bases later changes on that file, so
// that the next start does not take it for an edit by the operator, and drop them.
func (t *settings) rewriteFile() (omitted []string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var changed []config.Setting
	for i := range t.mu.list {
		if p := &t.mu.list[i]; p.isChanged() || p.fileDiffers {
			changed = append(changed, p.Setting)
		}
	}
	result, err := t.mu.draft.RewriteFile(changed)
	if err != nil {
		return nil, err
	}
	for _, s := range changed {
		p := t.findLocked(s.Config)
		atStart, applies := result.AtStart[s.Config]
		p.fileDiffers = slices.Contains(result.Overridden, s.Config) || applies && atStart != p.Get()
		if applies && atStart != p.atStart {
			t.rebaseLocked(p, atStart)
		}
	}
	return result.Omitted, nil
}

// rebaseLocked records the value that the next start gives a parameter. The stored change is kept, so it still
// applies if a deployment restores the earlier file. The stored users have a checksum of the configured password,
// which must follow the file.
func (t *settings) rebaseLocked(p *parameter, atStart string) {
	p.atStart = atStart
	if p.Config != passwordSetting {
		return
	}
	t.users.withUsers(func(us *acl.Users) {
		t.users.mu.password = checksum(atStart)
		us.Changes++
	})
}
