package quorate_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	quorate "github.com/quorate/quorate/clients/go"
)

// treeAt returns "path=data" for /a and each of its descendants.
func treeAt(t *testing.T, client *quorate.Client, point quorate.TreeOption) ([]string, error) {
	var znodes []string
	for node, err := range client.Tree(patiently(t), "/a", quorate.WithData(), point) {
		if err != nil {
			return znodes, err
		}
		znodes = append(znodes, node.Path+"="+string(node.Data))
	}
	return znodes, nil
}

func TestDeletedTreeIsReadAsItWas(t *testing.T) {
	client := startServer(t).Client(t)
	ctx := patiently(t)
	before, err := client.Create(ctx, "/clock", nil)
	check(t, err)
	created, err := client.Create(ctx, "/a/b", []byte("old"), quorate.WithParents())
	check(t, err)
	// The deletion has to be in a later millisecond of the leader's clock.
	quorate.WaitUntil(t, func() bool {
		clock, err := client.Set(ctx, "/clock", nil)
		check(t, err)
		return clock.Modified.After(created.Stat.Created)
	})
	check(t, client.Delete(ctx, "/a", quorate.Recursive()))

	for name, point := range map[string]quorate.TreeOption{
		"zxid":                      quorate.AtZxid(created.Stat.Czxid),
		"time":                      quorate.AtTime(created.Stat.Created),
		"time within a millisecond": quorate.AtTime(created.Stat.Created.Add(999 * time.Microsecond)),
	} {
		znodes, err := treeAt(t, client, point)
		if err != nil || !slices.Equal(znodes, []string{"/a=", "/a/b=old"}) {
			t.Errorf("%s: %v, %v", name, znodes, err)
		}
	}

	_, err = client.Create(ctx, "/a", nil)
	check(t, err)
	if znodes, err := treeAt(t, client, quorate.AtZxid(before.Stat.Czxid)); !errors.Is(err, quorate.ErrNoNode) {
		t.Errorf("before the creation: %v, %v", znodes, err)
	}
}

func TestTreeBeforeTheHistoryIsCompacted(t *testing.T) {
	client := startServer(t, "--history-bytes", "1MiB").Client(t)
	ctx := patiently(t)
	created, err := client.Create(ctx, "/a", nil)
	check(t, err)
	for range 30 {
		_, err := client.Set(ctx, "/a", make([]byte, 100_000))
		check(t, err)
	}
	for name, point := range map[string]quorate.TreeOption{
		"zxid":   quorate.AtZxid(created.Stat.Czxid),
		"zxid 0": quorate.AtZxid(0),
		"time 0": quorate.AtTime(time.UnixMilli(0)),
	} {
		_, err := treeAt(t, client, point)
		if !errors.Is(err, quorate.ErrCompacted) || !strings.Contains(err.Error(), "reaches back to") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
