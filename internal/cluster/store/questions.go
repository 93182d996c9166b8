package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/keylock"
)

const (
	// keyAnswer is where a host writes what another one has asked: the ids of the host that asked and of its own
	// follow.
	keyAnswer = "global/answer/"
	// answersAtOnce is how many questions a host answers at a time. It leaves the others unanswered.
	answersAtOnce = 64
	// longestAnswer is the length, in bytes, of what is read of another host.
	longestAnswer = 256 << 10
	// firstLook and lastLook are the least and the longest time between two looks at the answers.
	firstLook = 10 * time.Millisecond
	lastLook  = 250 * time.Millisecond
)

// reply is a host's answer in the store.
type reply struct {
	// Version is that of the record; the first, 0, omits it.
	Version int             `json:"version,omitempty"`
	Serial  int64           `json:"serial"`
	Text    json.RawMessage `json:"text,omitempty"`
}

// questions are those of this host, and those of others.
type questions struct {
	// reporting is held while this host's record is written, which has the questions.
	reporting keylock.Mutex
	// reported is nil while it is not known what the store has.
	reported atomic.Pointer[reported]

	mu     sync.Mutex // guards what follows
	own    []cluster.Question
	serial int64
	// silent has the question that a host has left unanswered. It is not waited for until it answers that one, or
	// a later one.
	silent map[string]int64
	// answerer is nil while this host answers nothing.
	answerer func(context.Context, cluster.Question) any

	// answered has the last question of each host, by its id. Only the watcher of hosts uses it.
	answered map[string]int64
	// busy has room for the questions that are being answered.
	busy chan struct{}
	// swept is the last question before this host's answers were deleted; -1 before the first time. Only Run uses it.
	swept int64
}

func newQuestions() *questions {
	return &questions{silent: make(map[string]int64), answered: make(map[string]int64), busy: make(chan struct{}, answersAtOnce), swept: -1}
}

// pending returns the questions that wait for answers.
func (q *questions) pending() []cluster.Question {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.own)
}

// Answer has questions of hosts answered by a function from now on; nil ends that. What it returns must have a form
// in JSON. The function is called by several goroutines.
func (t *Table) Answer(answerer func(context.Context, cluster.Question) any) {
	t.questions.mu.Lock()
	defer t.questions.mu.Unlock()
	t.questions.answerer = answerer
}

// readTime bounds one read of the answers. It outlasts an election in the store.
const readTime = 5 * time.Second

// Ask returns the answers of hosts to a question, by their ids, when all that are expected have answered, or ctx is done.
// With to empty it asks all hosts. A host that has left a question unanswered is not waited for until it answers one.
func (t *Table) Ask(ctx context.Context, to []string, text any, expected []string) (map[string]json.RawMessage, error) {
	return t.ask(ctx, &cluster.Question{To: to}, text, expected)
}

// ask completes the question, and asks it.
func (t *Table) ask(ctx context.Context, own *cluster.Question, text any, expected []string) (map[string]json.RawMessage, error) {
	if t.Away() {
		return nil, cnm.E("", cnm.Unavailable, errors.New("the cluster store, which carries requests between hosts, does not answer; try again when it does"))
	}
	body, err := json.Marshal(text)
	if err != nil {
		return nil, cnm.E("", cnm.Internal, err)
	}
	q := t.questions
	q.mu.Lock()
	q.serial = max(q.serial+1, time.Now().UnixNano())
	own.Serial, own.Text = q.serial, body
	q.own = append(q.own, *own)
	q.mu.Unlock()
	defer func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.own = slices.DeleteFunc(q.own, func(other cluster.Question) bool { return other.Serial == own.Serial })
	}()
	if err := t.report(ctx); err != nil {
		return nil, err
	}
	for pause := firstLook; ; pause = min(pause*3/2, lastLook) {
		select {
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.Canceled) {
				return nil, ctx.Err() // the hosts had no time
			}
		case <-time.After(pause):
		}
		// The last look is at what came in time.
		look, cancel := context.WithTimeout(context.WithoutCancel(ctx), readTime)
		answers, err := t.answers(look, own.Serial)
		cancel()
		if err != nil {
			return nil, err
		}
		if !q.awaits(own.Serial, answers, expected, ctx.Err() != nil) || ctx.Err() != nil {
			return answers, nil
		}
	}
}

// AskOne asks a host for a change, and waits for it also if the host was silent before. It returns nil if there is no answer when ctx
// is done: the question is withdrawn then, and the host never acts on it. An error says if that is not certain.
func (t *Table) AskOne(ctx context.Context, host string, text any) (json.RawMessage, error) {
	t.questions.mu.Lock()
	delete(t.questions.silent, host)
	t.questions.mu.Unlock()
	own := &cluster.Question{To: []string{host}, Once: true}
	answers, err := t.ask(ctx, own, text, own.To)
	if answers[host] != nil || own.Serial == 0 {
		return answers[host], err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readTime)
	defer cancel()
	accepted := errors.New("its host has accepted the request and not answered; check whether it was carried out")
	unsure := t.report(ctx)
	if unsure == nil {
		unsure = t.store.View(ctx, func(tx cnm.Tx) error { return absent(tx, acceptedKey(t.Node, host, own.Serial), accepted) })
	} else {
		t.Report()
		unsure = fmt.Errorf("the request could not be withdrawn, and may still be carried out: %w", unsure)
	}
	if unsure != nil {
		return nil, cnm.E("", cnm.Unavailable, unsure)
	}
	return nil, err
}

// acceptedKey is written by a host before it acts on a question that may be withdrawn.
func acceptedKey(asker, host string, serial int64) string {
	return fmt.Sprintf("%s%s/%s/%d", keyAnswer, asker, host, serial)
}

// accept reports whether a question is still asked, and tells the asker so in the same commit. A watch also delivers records that
// have long been replaced.
func (t *Table) accept(ctx context.Context, asker string, serial int64) (asked bool, err error) {
	err = t.store.Update(ctx, func(tx cnm.Tx) error {
		value, err := get(tx, keyHost+asker)
		var h cluster.Host
		asked = json.Unmarshal(value, &h) == nil && slices.ContainsFunc(h.Questions, func(q cluster.Question) bool { return q.Serial == serial })
		if !asked {
			return err
		}
		return put(tx, acceptedKey(asker, t.Node, serial), reply{})
	})
	return asked && err == nil, err
}

// awaits reports whether answers are missing that are worth waiting for. In the end, those that are missing are noted.
func (q *questions) awaits(serial int64, answers map[string]json.RawMessage, expected []string, end bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	missing := false
	for _, id := range expected {
		if _, silent := q.silent[id]; answers[id] == nil && !silent {
			missing = true
			if end {
				q.silent[id] = serial
			}
		}
	}
	return missing
}

// answers returns what hosts have answered to a question of this one, by their ids.
func (t *Table) answers(ctx context.Context, serial int64) (map[string]json.RawMessage, error) {
	prefix, out := keyAnswer+t.Node+"/", make(map[string]json.RawMessage)
	var there []cnm.KeyValue
	err := t.store.View(ctx, func(tx cnm.Tx) (err error) {
		there, err = tx.List(prefix)
		return err
	})
	t.questions.mu.Lock()
	defer t.questions.mu.Unlock()
	for _, entry := range there {
		var r reply
		if len(entry.Value) > longestAnswer || json.Unmarshal(entry.Value, &r) != nil || r.Version != 0 {
			continue // a host that writes that has not answered
		}
		id := strings.TrimPrefix(entry.Key, prefix)
		if unanswered, silent := t.questions.silent[id]; silent && r.Serial >= unanswered {
			delete(t.questions.silent, id)
		}
		if r.Serial == serial {
			out[id] = r.Text
		}
	}
	return out, err
}

// answer answers what a host asks, beside what the caller does. What it had asked before this host watched is over.
func (t *Table) answer(ctx context.Context, first bool, h cluster.Host, run func(func())) {
	q := t.questions
	q.mu.Lock()
	answerer := q.answerer
	q.mu.Unlock()
	last := q.answered[h.ID]
	for _, question := range h.Questions {
		if question.Serial <= last {
			continue
		}
		q.answered[h.ID] = max(q.answered[h.ID], question.Serial)
		if first || answerer == nil || len(question.To) > 0 && !slices.Contains(question.To, t.Node) {
			continue
		}
		select {
		case q.busy <- struct{}{}:
		default:
			continue // a host that asks so much can ask again
		}
		run(func() {
			defer func() { <-q.busy }()
			if question.Once {
				if asked, _ := t.accept(ctx, h.ID, question.Serial); !asked {
					return
				}
			}
			question.From = h.ID
			text, err := json.Marshal(answerer(ctx, question))
			if err == nil {
				err = t.store.Update(ctx, func(tx cnm.Tx) error {
					return put(tx, keyAnswer+h.ID+"/"+t.Node, reply{Serial: question.Serial, Text: text})
				})
			}
			if err != nil && ctx.Err() == nil {
				t.log.Warn("answer another host's request", "host", h.ID, "error", err)
			}
		})
	}
}

// sweepAnswers deletes the answers that this host got when it has not asked for a while.
func (t *Table) sweepAnswers(ctx context.Context) error {
	q := t.questions
	q.mu.Lock()
	serial, asking := q.serial, len(q.own) > 0
	q.mu.Unlock()
	if asking || q.swept == serial || time.Since(time.Unix(0, serial)) < compareEach {
		return nil
	}
	err := t.deleteAnswers(ctx, t.Node)
	if err == nil {
		q.swept = serial
	}
	return err
}

// deleteAnswers deletes what was answered to a host.
func (t *Table) deleteAnswers(ctx context.Context, node string) error {
	return cnm.Wrap("delete answers", t.deleteAll(ctx, keyAnswer+node+"/", ""))
}

// deleteAll deletes the keys with a prefix and a suffix.
func (t *Table) deleteAll(ctx context.Context, prefix, suffix string) error {
	return t.deleteSome(ctx, prefix, func(key string) bool { return strings.HasSuffix(key, suffix) })
}

// deleteSome deletes the keys with a prefix that match.
func (t *Table) deleteSome(ctx context.Context, prefix string, match func(key string) bool) error {
	there, err := t.list(ctx, prefix)
	there = slices.DeleteFunc(there, func(entry cnm.KeyValue) bool { return !match(entry.Key) })
	for some := range slices.Chunk(there, together) {
		if err != nil {
			break
		}
		err = t.store.Update(ctx, func(tx cnm.Tx) error {
			for _, entry := range some {
				if err := tx.Delete(entry.Key); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return err
}
