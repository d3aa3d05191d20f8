// Sends AdmissionReviews over connections as an API server keeps them. Node's client would take more of the machine than the webhook.
//
// The argument is the webhook's URL. Each line of the input is "ID REVIEW", and each line of the output "ID ALLOWED MILLISECONDS".
package main

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

func main() {
	// An API server has at most 200 writes in flight, and keeps 25 idle connections to a webhook.
	// SOURCE: https://github.com/kubernetes/client-go/blob/v0.36.3/transport/cache.go (idleConnsPerHost)
	client := &http.Client{Transport: &http.Transport{
		MaxConnsPerHost:     200,
		MaxIdleConnsPerHost: 25,
		// The benchmark has started the webhook itself, on the loopback interface.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		id, review, _ := strings.Cut(lines.Text(), " ")
		go send(client, id, review)
	}
}

func send(client *http.Client, id, review string) {
	start := time.Now()
	response, err := client.Post(os.Args[1]+"?timeout=2s", "application/json", strings.NewReader(review))
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		log.Fatalf("no verdict: %v %s", err, answer)
	}
	fmt.Println(id, bytes.Contains(answer, []byte(`"allowed":true`)), time.Since(start).Seconds()*1000)
}
