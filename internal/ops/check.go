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
	// checkTimeout is for one answer.
	checkTimeout = 2 * time.Second
	// checkAgain is how soon a program that is starting is asked again.
	checkAgain = time.Second
)

// Check asks a program whether it is healthy, for the HEALTHCHECK of an image: that needs no shell
// then, and no other program. addr is the program's ops address as in its settings; ":8400" means
// this host.
//
// A router of three is healthy without a leader: Swarm resolves only the names of healthy containers, so the
// routers could not find each other otherwise. An expired certificate does not count either: Swarm would
// restart the router again and again, and take the port without TLS down too.
//
// While the program is starting, Check waits. So its container is neither healthy nor unhealthy,
// however long its volume takes.
func Check(addr string) error {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: checkTimeout}
	for {
		starting, err := ask(&client, "http://"+Local(addr)+"/healthz?exclude=quorum&exclude=certificate")
		if !starting {
			return err
		}
		time.Sleep(checkAgain)
	}
}

func ask(client *http.Client, url string) (starting bool, err error) {
	response, err := client.Get(url)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	const longest = 4 << 10
	body, _ := io.ReadAll(io.LimitReader(response.Body, longest))
	switch response.StatusCode {
	case http.StatusOK:
		return false, nil
	case http.StatusAccepted:
		return true, nil
	}
	return false, fmt.Errorf("%s: %s", response.Status, strings.TrimSpace(string(body)))
}

// Local is an address to dial for one that is listened on.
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
