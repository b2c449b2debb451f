package ginnel

// #include "bridge.h"
import "C"

import (
	"context"
	"reflect"
	"time"
	"unsafe"
)

// MemberState is what gossip knows about a member's health.
type MemberState string

// The states of a Member.
const (
	Alive   MemberState = "alive"
	Suspect MemberState = "suspect" // it has not answered a probe
	Failed  MemberState = "failed"
	Left    MemberState = "left" // it has shut down
	// Only from WatchMembers: the node no longer lists a member that was Alive or Suspect. It may still
	// be running, as when a restarted daemon has not heard of it yet.
	Unlisted MemberState = "unlisted"
)

// Member is an entry of the gossip member list.
type Member struct {
	ID    string // empty if it is not known yet
	Name  string
	State MemberState
	// The member sets these itself, so they prove nothing. WhoIs has the ACL tags.
	Tags map[string]string
}

// Members returns the gossip member list, including this node, sorted by name.
func (n *Node) Members(ctx context.Context) (members []Member, err error) {
	take := func(result *C.ginnel_result) {
		members = fromItems(result, func(m *C.ginnel_member) Member {
			return Member{C.GoString(m.id), C.GoString(m.name), MemberState(C.GoString(m.state)), fromPairs(m.tags)}
		})
	}
	err = n.call(ctx, take, func(node *C.ginnel_node) *C.ginnel_future { return C.ginnel_gossip_members(node) })
	return members, err
}

// The pauses of WatchMembers after it has read the list, and after it has failed to.
const (
	membersInterval   = 100 * time.Millisecond
	membersRetryDelay = time.Second
)

// A restarted daemon has no event for what it has missed, so the list is read at least this often.
const membersRefresh = 5 * time.Second

// WatchMembers first yields each of Members, and then each member that joins or changes. A state that
// lasts only briefly, or while the channel is not read, may be skipped, but the latest never is.
// The channel is closed when ctx ends or the node closes.
func (n *Node) WatchMembers(ctx context.Context) (<-chan Member, error) {
	// An event only prompts a comparison of the list, so a slow reader needs no queue.
	changed := make(chan struct{}, 1)
	signal := func(unsafe.Pointer) {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	onMember := newCallback(signal)
	s, err := n.subscribe(onMember, func(node *C.ginnel_node, failure *C.ginnel_error) *C.ginnel_subscription {
		return C.go_on_member(node, onMember.handle(), failure)
	})
	if err != nil {
		return nil, err
	}
	out := make(chan Member)
	go func() {
		defer close(out)
		defer s.Close()
		known := map[string]Member{}
		refresh := time.AfterFunc(membersRefresh, func() { signal(nil) })
		defer refresh.Stop()
		for signal(nil); receive(ctx, n, changed); {
			refresh.Reset(membersRefresh)
			pause := membersInterval
			if members, err := n.Members(ctx); err != nil {
				signal(nil)
				pause = membersRetryDelay
			} else {
				for _, member := range updateMembers(known, members) {
					if !deliver(ctx, n, out, member) {
						return
					}
				}
			}
			receive(ctx, n, time.After(pause))
		}
	}()
	return out, nil
}

// updateMembers makes known equal to current, and returns the members that differ.
func updateMembers(known map[string]Member, current []Member) (changed []Member) {
	isListed := map[string]bool{}
	for _, member := range current {
		isListed[member.Name] = true
		if !reflect.DeepEqual(known[member.Name], member) {
			changed = append(changed, member)
			// The reader owns the map that it gets.
			if tags := member.Tags; tags != nil {
				member.Tags = map[string]string{}
				for key, value := range tags {
					member.Tags[key] = value
				}
			}
			known[member.Name] = member
		}
	}
	for name, member := range known {
		if isListed[name] {
			continue
		}
		delete(known, name)
		if member.State == Alive || member.State == Suspect {
			member.State = Unlisted
			changed = append(changed, member)
		}
	}
	return changed
}
