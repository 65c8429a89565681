package types

import (
	_ "github.com/distributedstorage/ds/internal/command/bloom" // registers the type
	_ "github.com/distributedstorage/ds/internal/command/json"  // registers the type
)
