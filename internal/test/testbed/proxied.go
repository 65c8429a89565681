package testbed

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

// NewProxied is like NewContainers, but routes the link of server 2 through a fault proxy.
func NewProxied(ctx context.Context, dir, prefix string) (*Containers, error) {
	s, err := NewContainers(ctx, dir, prefix, "chaos/proxy/compose.yml")
	if err != nil {
		return nil, err
	}
	control := FreePort()
	s.Proxy = control.String()
	s.Set(fmt.Sprintf("DS_CHAOS_PROXY_PORT=%d", control.Port()))
	return s, nil
}

// BuildProxy builds the proxy's image.
func (s *Containers) BuildProxy(ctx context.Context) error {
	program, err := s.buildHelper(ctx, "proxy")
	if err != nil {
		return err
	}
	_, err = run(ctx, s.dir, s.env, "docker", "build", "-t", "ds-chaos-proxy:local", "-f", "chaos/proxy/Dockerfile", filepath.Dir(program))
	return err
}

// SetProxyRules applies rules to both directions of the proxied link. It retries until the proxy is up.
func (s *Containers) SetProxyRules(ctx context.Context, rules faultproxy.Rules) error {
	text, err := json.Marshal(rules)
	if err != nil {
		return err
	}
	return Until(ctx, 30*time.Second, "the proxy accepts its rules", func(context.Context) (bool, string) {
		response, err := http.Post("http://"+s.Proxy, "application/json", bytes.NewReader(text))
		if err != nil {
			return false, err.Error()
		}
		defer response.Body.Close()
		return response.StatusCode == http.StatusOK, response.Status
	})
}
