// A member on hashicorp/memberlist, controlled by test_memberlist.py, which describes the interface.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

type options struct {
	Name, Host, Key, State, Reject string
	Delay                          float64
}

type member struct {
	options
	mutex sync.Mutex
	meta  string
	queue memberlist.TransmitLimitedQueue
	list  *memberlist.Memberlist
}

var output sync.Mutex

func emit(fields ...interface{}) {
	output.Lock()
	defer output.Unlock()
	json.NewEncoder(os.Stdout).Encode(fields)
}

type broadcast string

func (b broadcast) Invalidates(memberlist.Broadcast) bool { return false }
func (b broadcast) Message() []byte                       { return []byte(b) }
func (b broadcast) Finished()                             {}

func (m *member) NodeMeta(int) []byte {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	return []byte(m.meta)
}

func (m *member) NotifyMsg(data []byte) {
	time.Sleep(time.Duration(m.Delay * float64(time.Second)))
	emit("message", string(data))
}

func (m *member) NotifyMerge(nodes []*memberlist.Node) error {
	for _, node := range nodes {
		if node.Name == m.Reject {
			return errors.New("rejected")
		}
	}
	return nil
}

func (m *member) GetBroadcasts(overhead, limit int) [][]byte {
	return m.queue.GetBroadcasts(overhead, limit)
}
func (m *member) LocalState(bool) []byte                  { return []byte(m.State) }
func (m *member) MergeRemoteState(data []byte, join bool) { emit("state", string(data), join) }
func (m *member) NotifyJoin(node *memberlist.Node)        { emit("join", node.Name) }
func (m *member) NotifyLeave(node *memberlist.Node)       { emit("leave", node.Name) }
func (m *member) NotifyUpdate(node *memberlist.Node)      { emit("update", node.Name, string(node.Meta)) }

func (m *member) find(name string) *memberlist.Node {
	for _, node := range m.list.Members() {
		if node.Name == name {
			return node
		}
	}
	panic("no member " + name)
}

func (m *member) call(name string, args []string) (interface{}, error) {
	switch name {
	case "join":
		return m.list.Join(args)
	case "members":
		metas := map[string]string{}
		for _, node := range m.list.Members() {
			metas[node.Name] = string(node.Meta)
		}
		return metas, nil
	case "update_node":
		m.mutex.Lock()
		m.meta = args[0]
		m.mutex.Unlock()
		return nil, m.list.UpdateNode(10 * time.Second)
	case "send_best_effort":
		return nil, m.list.SendBestEffort(m.find(args[0]), []byte(args[1]))
	case "send_reliable":
		return nil, m.list.SendReliable(m.find(args[0]), []byte(args[1]))
	case "broadcast":
		m.queue.QueueBroadcast(broadcast(args[0]))
		return nil, nil
	case "leave":
		return nil, m.list.Leave(10 * time.Second)
	case "shutdown":
		return nil, m.list.Shutdown()
	}
	panic("no call " + name)
}

func main() {
	m := &member{queue: memberlist.TransmitLimitedQueue{NumNodes: func() int { return 3 }, RetransmitMult: 4}}
	if err := json.Unmarshal([]byte(os.Args[1]), &m.options); err != nil {
		panic(err)
	}
	config := memberlist.DefaultLANConfig()
	config.Name, config.BindAddr, config.SecretKey = m.Name, m.Host, []byte(m.Key)
	config.ProbeInterval, config.ProbeTimeout = 500*time.Millisecond, 250*time.Millisecond
	config.Delegate, config.Events, config.Merge = m, m, m
	var err error
	if m.list, err = memberlist.Create(config); err != nil {
		panic(err)
	}
	emit("result", nil)
	for input, call := json.NewDecoder(os.Stdin), []string{}; input.Decode(&call) == nil; {
		if result, err := m.call(call[0], call[1:]); err != nil {
			emit("error", fmt.Sprint(err))
		} else {
			emit("result", result)
		}
	}
}
