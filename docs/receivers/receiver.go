// SECRET=whsec_... PORT=8000 go run receiver.go
package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

func main() {
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(os.Getenv("SECRET"), "whsec_"))
	if err != nil || len(key) == 0 {
		log.Fatal("SECRET is not the secret of a publisher")
	}
	seen := map[string]bool{} // Keep this in your database, and write it with your work.
	var working sync.Mutex
	receive := func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		message, sent := r.Header.Get("webhook-id"), r.Header.Get("webhook-timestamp")
		mac := hmac.New(sha256.New, key)
		fmt.Fprintf(mac, "%s.%s.%s", message, sent, body)
		wanted, signed := "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)), false
		for _, signature := range strings.Fields(r.Header.Get("webhook-signature")) {
			signed = signed || hmac.Equal([]byte(signature), []byte(wanted))
		}
		seconds, _ := strconv.ParseInt(sent, 10, 64)
		if !signed || time.Since(time.Unix(seconds, 0)).Abs() > 5*time.Minute {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		working.Lock()
		defer working.Unlock()
		replay := " " + r.Header.Get("postoffice-replay")
		// A copy that a link has stored again has another webhook-id, and the same origin id.
		origin := r.Header.Get("postoffice-origin-id")
		isCopy := origin != "" && r.Header.Get("postoffice-maybe-duplicate") != "" && seen[origin+replay]
		if !seen[message+replay] && !isCopy {
			fmt.Println(string(body)) // Your work goes here.
			seen[message+replay], seen[origin+replay] = true, true
		}
	}
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), http.HandlerFunc(receive)))
}
