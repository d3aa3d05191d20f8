// Command handshake connects to ports on loopback as an API server connects to a webhook, and prints what crypto/tls decides.
// It reads a JSON list of calls from standard input, and writes a JSON list of results.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"os"
	"slices"
	"time"
)

type call struct {
	Port   int
	Host   string
	Bundle string
	NowMs  int64
}

type result struct {
	// Why the handshake failed; empty if it succeeded.
	Refusal string `json:"refusal"`
	// When the last of the verified chains expires.
	EndMs int64 `json:"endMs"`
}

func shakeHands(c call) result {
	if c.Port == 0 {
		return result{Refusal: "there is no server"}
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(c.Bundle))
	config := &tls.Config{
		RootCAs:    roots,
		ServerName: c.Host,
		MinVersion: tls.VersionTLS12,
		Time:       func() time.Time { return time.UnixMilli(c.NowMs) },
	}
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", fmt.Sprintf("127.0.0.1:%d", c.Port), config)
	if err != nil {
		return result{Refusal: err.Error()}
	}
	defer conn.Close()
	var endMs int64
	for _, chain := range conn.ConnectionState().VerifiedChains {
		first := slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		endMs = max(endMs, first.NotAfter.UnixMilli())
	}
	return result{EndMs: endMs}
}

func main() {
	var calls []call
	if err := json.NewDecoder(os.Stdin).Decode(&calls); err != nil {
		log.Fatal(err)
	}
	results := make([]result, len(calls))
	for index, each := range calls {
		results[index] = shakeHands(each)
	}
	if err := json.NewEncoder(os.Stdout).Encode(results); err != nil {
		log.Fatal(err)
	}
}
