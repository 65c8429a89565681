package ops

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

const (
	// checkTimeout limits one request.
	checkTimeout = 2 * time.Second
	// checkRetryInterval is how often a starting process is polled.
	checkRetryInterval = time.Second
	// containerRoute is the route of Check.
	containerRoute = "/healthz?exclude=quorum&exclude=certificate&exclude=standby"
)

// Check queries a process's /healthz. It implements the HEALTHCHECK of the images, which therefore need
// neither a shell nor an HTTP client. addr is the --ops address of the process; ":8400" means this host.
//
// A member of a raft group counts as healthy without a leader: Swarm resolves only the names of healthy
// containers, so the routers could not find each other otherwise. An expired certificate is ignored too:
// Swarm would restart the router in a loop, and take down the plaintext port as well. So is a standby's
// lag, which no restart can reduce.
//
// Check blocks while the process is starting, so the container is neither healthy nor unhealthy however
// long the volume takes to open, or a standby to load.
func Check(addr string) error {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: checkTimeout}
	for {
		starting, err := queryHealth(&client, "http://"+Local(addr)+containerRoute)
		if !starting {
			return err
		}
		time.Sleep(checkRetryInterval)
	}
}

func queryHealth(client *http.Client, url string) (starting bool, err error) {
	response, err := client.Get(url)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	const maxBody = 4 << 10
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxBody))
	switch response.StatusCode {
	case http.StatusOK:
		return false, nil
	case http.StatusAccepted:
		return true, nil
	}
	return false, fmt.Errorf("%s: %s", response.Status, strings.TrimSpace(string(body)))
}

// Local converts a listen address to one that can be dialed from this host.
func Local(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	if ip := net.ParseIP(host); host == "" || (ip != nil && ip.IsUnspecified()) {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
