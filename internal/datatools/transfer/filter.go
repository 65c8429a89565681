package transfer

import "github.com/distributedstorage/ds/internal/datatools/dump"

// Filter selects keys of a source.
type Filter = dump.Filter
