package main

import (
	"crypto/rand"
	"fmt"
	"log"
	"net/http"
	"os"

	"github.com/alexedwards/scs/goredisstore"
	"github.com/alexedwards/scs/redisstore"
	"github.com/alexedwards/scs/v2"
	redigo "github.com/gomodule/redigo/redis"
	"github.com/redis/go-redis/v9"
)

var sessions = scs.New()

func main() {
	if os.Args[1] == "redigo" {
		sessions.Store = redisstore.New(&redigo.Pool{MaxIdle: 10, Dial: func() (redigo.Conn, error) {
			return redigo.DialURL(os.Getenv("SPILLWAY_REDIS_URL"))
		}})
	} else {
		options, err := redis.ParseURL(os.Getenv("SPILLWAY_REDIS_URL") + "?read_timeout=15s")
		if err != nil {
			log.Fatal(err)
		}
		sessions.Store = goredisstore.New(redis.NewClient(options))
	}
	handler := sessions.LoadAndSave(http.HandlerFunc(serve))
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), handler))
}

func serve(response http.ResponseWriter, request *http.Request) {
	text, err := page(request)
	if err != nil {
		http.Error(response, err.Error(), http.StatusInternalServerError)
		return
	}
	fmt.Fprint(response, text)
}

func page(request *http.Request) (text string, err error) {
	ctx := request.Context()
	cart := sessions.GetString(ctx, "cart")
	switch request.URL.Path {
	case "/form":
		if !sessions.Exists(ctx, "token") {
			sessions.Put(ctx, "token", rand.Text())
		}
		return sessions.GetString(ctx, "token"), nil
	case "/sign-in":
		if request.FormValue("token") != sessions.GetString(ctx, "token") {
			return "", fmt.Errorf("wrong token")
		}
		err = sessions.RenewToken(ctx)
		sessions.Put(ctx, "user", request.FormValue("user"))
	case "/me":
		if !sessions.Exists(ctx, "user") {
			return "nobody " + cart, nil
		}
		return sessions.GetString(ctx, "user") + " " + cart, nil
	case "/add":
		if url := request.FormValue("wait"); url != "" {
			_, err = http.Get(url)
		}
		sessions.Put(ctx, "cart", cart+request.FormValue("item"))
	case "/sign-out":
		err = sessions.Destroy(ctx)
	}
	return "ok", err
}
