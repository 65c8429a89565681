// Command proxy runs a fault proxy in a container, between one server and the router. It receives its rules
// over HTTP.
package main

import (
	"encoding/json"
	"log"
	"net/http"

	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

func main() {
	link, err := faultproxy.Listen(":7400")
	if err != nil {
		log.Fatal(err)
	}
	link.Upstream("router:7400")
	log.Fatal(http.ListenAndServe(":8474", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var rules faultproxy.Rules
		if err := json.NewDecoder(r.Body).Decode(&rules); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		link.Both(rules)
	})))
}
