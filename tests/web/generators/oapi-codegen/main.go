// Uses the client of oapi-codegen. Argument: the URL of a server.
package main

import (
	"context"
	"fmt"
	"os"

	q "program/quorate"
)

func must[T any](result T, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

func equal[T comparable](actual, expected T) {
	if actual != expected {
		panic(fmt.Sprintf("expected %v, got %v", expected, actual))
	}
}

func main() {
	ctx, client := context.Background(), must(q.NewClientWithResponses(os.Args[1]))

	parents := &q.PutZnodeParams{Parents: new(true)}
	must(client.PutZnodeWithResponse(ctx, "app/color", parents, q.ZnodeData{Data: "grün"}))
	equal(*must(client.GetZnodeWithResponse(ctx, "app/color", nil)).JSON200.Data, "grün")
	paths := []string{"/app/color"}
	start := must(client.WatchWithResponse(ctx, &q.WatchParams{Path: paths, Initial: new(true)})).JSON200

	must(client.PutZnodeWithResponse(ctx, "app/color", nil, q.ZnodeData{Data: []byte{255, 0}, Encoding: new(q.Base64)}))
	read := must(client.GetZnodeWithResponse(ctx, "app/color", nil)).JSON200
	equal(read.Encoding, q.Base64)
	equal(*read.Data, "/wA=")
	equal(read.Stat.DataLength, 2)
	poll := must(client.WatchWithResponse(ctx, &q.WatchParams{Path: paths, Data: new(true), From: start.Next})).JSON200
	event := must(poll.Events[0].AsEvent())
	equal(event.Type, "changed")
	equal(*event.Data, "/wA=")

	held := must(client.AcquireLockWithResponse(ctx, "app/lock", nil)).JSON201
	equal(*must(client.AcquireLockWithResponse(ctx, "app/lock", nil)).ApplicationproblemJSON409.Name, "LOCK_HELD")
	must(client.ReleaseLockWithResponse(ctx, "app/lock", &q.ReleaseLockParams{QuorateHold: &held.Hold}))
	equal(len(must(client.GetLockWithResponse(ctx, "app/lock", nil)).JSON200.Holders), 0)
}
