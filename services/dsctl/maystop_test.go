package main

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestMayStopNamesAFullServer(t *testing.T) {
	v, err := mayStopServer([]client.Server{{StopAfter: &[]int{1}}, {Number: 1, State: client.Behind, Full: true}}, 0)
	require.NoError(t, err)
	require.Equal(t, strings.Join(v.Why, "; "), "server 1 is too full to catch up")
}
