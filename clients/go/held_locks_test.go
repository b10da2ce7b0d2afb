package quorate

import "testing"

func TestOnlyReadersDoNotBlockTheirOwnSession(t *testing.T) {
	var held heldLocks
	expect := func(blocksWriter, blocksReader bool) {
		t.Helper()
		if held.blocks("/a/", false) != blocksWriter || held.blocks("/a", true) != blocksReader || held.blocks("/b", false) {
			t.Error(held.counts)
		}
	}
	first, second := held.add("/a", true), held.add("/a", true)
	first()
	first()
	expect(true, false)
	second()
	expect(false, false)
	held.add("/a", false)
	expect(true, true)
}
