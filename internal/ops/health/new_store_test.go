package health

import (
	"errors"
	"strings"
	"testing"
)

func TestNewStoreVerdicts(t *testing.T) {
	const location, serves, waits = "s3://backups/shop", "", "wait until it knows"
	foreign := Archive{Error: location + " " + ForeignArchive + ", and stays restorable"}
	down, noServers := Archive{Error: "uploading: no route to host"}, errors.New("reads fail: servers 0 and 1 are down")
	for name, c := range map[string]struct {
		report Archive
		facts  NewStore
		want   string
	}{
		"no report yet":                {want: waits},
		"a brief outage":               {report: down, want: waits},
		"an outage":                    {down, NewStore{HasWaited: true}, "no route to host"},
		"a silent bucket":              {Archive{}, NewStore{HasWaited: true}, "has not responded"},
		"an empty archive":             {report: Archive{Base: true}, want: serves},
		"its own archive":              {report: Archive{Newest: 1}, want: serves},
		"an import beside its own":     {Archive{Newest: 1}, NewStore{HasKeys: true}, serves},
		"a restore, then a new prefix": {Archive{Newest: 1}, NewStore{HasKeys: true, Restoring: true}, "being restored"},
		"a point of another archive":   {report: Archive{Location: "/other", Newest: 1}, want: waits},
		"a foreign archive":            {report: foreign, want: `"dsctl restore s3://backups/shop --take-over"`},
		"a restore without servers":    {down, NewStore{Restoring: true, Unready: noServers, HasWaited: true}, "being restored"},
		"during a restore":             {foreign, NewStore{HasKeys: true, Restoring: true}, "being restored"},
		"after a restore":              {foreign, NewStore{HasKeys: true}, serves},
		"keys without a bucket":        {down, NewStore{HasKeys: true, HasWaited: true}, serves},
		"a standby":                    {foreign, NewStore{Role: RoleStandby}, serves},
		"servers that may have keys":   {foreign, NewStore{Unready: noServers, IsSuspect: true}, waits},
		"a suspect without servers":    {foreign, NewStore{Unready: noServers, IsSuspect: true, HasWaited: true}, "are down"},
		"an old store without them":    {down, NewStore{Unready: noServers, HasWaited: true}, serves},
	} {
		n := c.facts
		n.Location, n.Archive = location, &ArchiveStatus{Archive: c.report}
		if n.Archive.Location == "" {
			n.Archive.Location = location
		}
		if n.Role == "" {
			n.Role = RolePrimary
		}
		v := n.Judge()
		if v.Serves() != (c.want == serves) || v.Waits != (c.want == waits) || !strings.Contains(v.Explain(), c.want) {
			t.Errorf("%s: got %+v, want %q", name, v, c.want)
		}
	}
	if stopped := (NewStore{Location: location, Role: RolePrimary}); !stopped.Judge().Serves() {
		t.Error("a store whose archive was stopped withholds its data")
	}
}
