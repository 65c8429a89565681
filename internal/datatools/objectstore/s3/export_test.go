package s3

import (
	"time"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
)

// SetPartBytes changes the size of a multipart upload's parts.
func SetPartBytes(s objectstore.Store, n int64) { s.(*bucket).partBytes = n }

// SetRetryTimeout changes how long requests are retried, but not the timeout of connections.
func SetRetryTimeout(s objectstore.Store, d time.Duration) { s.(*bucket).timeout = d }

// SetFirstTimeout changes how long requests are retried until the server has responded.
func SetFirstTimeout(s objectstore.Store, d time.Duration) { s.(*bucket).firstTimeout = d }

// RoleEndpoint lets a test check where a request would go.
var RoleEndpoint = roleEndpoint
