package quorate_test

import (
	"context"
	"errors"
	"log"
	"strconv"
	"strings"

	quorate "github.com/quorate/quorate/clients/go"
)

var (
	ctx     = context.Background()
	client  *quorate.Client
	session *quorate.Session
)

func ExampleClient_Transaction() {
	_, err := client.Transaction(ctx,
		quorate.Check("/config/limit", quorate.IfVersion(1)),
		quorate.Create("/config/color", []byte("red")))
	if errors.Is(err, quorate.ErrBadVersion) {
		log.Print("the limit has changed, so the color was not created")
	}
}

func ExampleClient_Children() {
	for child, err := range client.Children(ctx, "/config", quorate.WithData()) {
		if err != nil {
			log.Fatal(err)
		}
		log.Printf("%s: %s", child.Name, child.Data)
	}
}

func ExampleClient_Update() {
	increment := func(old []byte) ([]byte, error) {
		count, _ := strconv.Atoi(string(old)) // 0 if the znode does not exist
		return []byte(strconv.Itoa(count + 1)), nil
	}
	counter, err := client.Update(ctx, "/counters/visitors", increment)
	log.Print(string(counter.Data), err)
}

func ExampleCache() {
	limit, err := quorate.Cache(ctx, client, "/config/limit", func(text string) (int, error) {
		return strconv.Atoi(strings.TrimSpace(text))
	})
	if err != nil {
		log.Fatal(err)
	}
	defer limit.Close()
	for {
		changed := limit.Changed()
		log.Print("the limit is ", limit.Value())
		<-changed
	}
}

func ExampleServices() {
	services := client.Services("/services")
	registration, err := services.Register(ctx, "search", "host-7", []byte("10.0.0.7:80"))
	if err != nil {
		log.Fatal(err)
	}
	defer registration.Close()
	search, err := services.Follow(ctx, "search")
	if err != nil {
		log.Fatal(err)
	}
	defer search.Close()
	if instance, ok := search.Pick(); ok {
		log.Print("searching at ", instance.Address())
	}
}

func ExampleSession_Lead() {
	// The context of the work ends when leadership is lost.
	err := session.Lead(ctx, "/leaders/cron", func(ctx context.Context, leadership quorate.Leadership) error {
		log.Print("leading with the fencing token ", leadership.Token())
		<-ctx.Done()
		return ctx.Err()
	})
	log.Print("not leading: ", err)
}

func ExampleSession_States() {
	for state := range session.States(ctx) {
		switch state {
		case quorate.StateSuspended:
			log.Print("pause work that depends on the session")
		case quorate.StateLost:
			log.Print("stop work that depends on the session")
		default:
			log.Print("continue work")
		}
	}
}
