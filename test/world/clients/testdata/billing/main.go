// Billing is an application of etcd. Package clients adds the function connect from docs/clients.md.
//
//	PUT /NAME   writes the key /billing/NAME
//	GET /       returns the names that the watch has reported
//
// The program exits if it loses its session.
package main

import (
	"context"
	"encoding/json"
	"log"
	"net/http"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const prefix = "/billing/"

func main() {
	client, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	session, err := concurrency.NewSession(client, concurrency.WithTTL(120))
	if err != nil {
		log.Fatal(err)
	}
	var mu sync.Mutex
	names := map[string]bool{}
	go watch(client, func(key []byte) {
		mu.Lock()
		defer mu.Unlock()
		names[strings.TrimPrefix(string(key), prefix)] = true
	})
	http.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		json.NewEncoder(w).Encode(names)
	})
	http.HandleFunc("PUT /{name}", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
		defer cancel()
		if _, err := client.Put(ctx, prefix+r.PathValue("name"), ""); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	go func() { log.Fatal(http.ListenAndServe(":8080", nil)) }()
	<-session.Done()
	log.Fatal("session lost")
}

// watch calls found for each key. If the watch ends, it reads all keys again.
func watch(client *clientv3.Client, found func(key []byte)) {
	for ; ; time.Sleep(time.Second) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		all, err := client.Get(ctx, prefix, clientv3.WithPrefix())
		cancel()
		if err != nil {
			log.Print("read failed: ", err)
			continue
		}
		for _, kv := range all.Kvs {
			found(kv.Key)
		}
		for resp := range client.Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithRev(all.Header.Revision+1)) {
			if err := resp.Err(); err != nil {
				log.Print("watch ended: ", err)
			}
			for _, e := range resp.Events {
				found(e.Kv.Key)
			}
		}
	}
}
