// A client of Carillon for JSON values, on nats.go. Copy this file into your program, and give it your package's name.
// The numbered rules are those of docs/nats.md. main.go shows how to use it.

package main

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"math/rand"
	"net"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	attemptsMax  = 20
	movesAfter   = 3 // Failed attempts.
	stayMin      = 2 * time.Second
	dialNext     = 250 * time.Millisecond
	pauseMin     = 50 * time.Millisecond
	pauseMax     = 2 * time.Second
	replyGrace   = time.Second
	lateMargin   = 250 * time.Millisecond
	recheckAfter = time.Minute
	pingInterval = 2 * time.Second
	ringInterval = 5 * time.Second
	groupWait    = time.Second
	groupTimeout = groupWait + 6*time.Second
	groupLease   = 10 * time.Second
)

// Options configure a Client. Only Servers is required.
type Options struct {
	Servers   []string
	Cluster   string        // The default is "carillon".
	User      string        // Leave it empty with the cluster's token.
	Token     string        // The user's token, or the cluster's.
	Timeout   time.Duration // How long a host may work on one attempt. The default is 2 s.
	AskOwners bool          // Sends each request to a data thread that has the key, if one can be reached.
	NATS      []nats.Option // For all connections, such as nats.Name or nats.RootCAs.
}

// Error is a failed request. docs/errors.md explains the codes.
type Error struct {
	Status       int
	Code, Detail string
	Outcome      string // A write was "refused", or it is "indeterminate" and may still take effect.
	RetryAfterMs int    `json:"retry_after_ms"`
}

func (e *Error) Error() string { return fmt.Sprintf("%s (%s): %s", e.Code, e.Outcome, e.Detail) }

func (e *Error) isTemporary() bool { return e.Status == 429 || e.Status == 503 || e.Status == 504 }

func (e *Error) isOutage() bool { return e.isTemporary() && e.Status != 429 && e.Code != "overloaded" }

func unavailable(cause error, outcome string) *Error {
	return &Error{Status: 503, Code: "unavailable", Detail: cause.Error(), Outcome: outcome}
}

// Client is safe for concurrent use.
type Client struct {
	options Options
	life    context.Context
	end     context.CancelFunc
	routes  atomic.Pointer[[]*link] // For each partition, the thread of an owner, or nil.
	mutex   sync.Mutex              // Guards server.
	server  *link

	types           sync.Map                  // The bucketType of each bucket that Update has used.
	deadlineRefused atomic.Pointer[time.Time] // When a host last refused a deadline that had not passed.
}

// Connect connects to one of the servers, and learns the others from it.
func Connect(options Options) (*Client, error) {
	if options.Cluster == "" {
		options.Cluster = "carillon"
	}
	if options.Timeout == 0 {
		options.Timeout = 2 * time.Second
	}
	c := &Client{options: options}
	c.life, c.end = context.WithCancel(context.Background())
	server, err := c.anyServer(c.life)
	if err == nil {
		err = c.checkCluster(server)
	}
	if err != nil {
		c.end()
		return nil, err
	}
	if options.AskOwners {
		go c.followRing()
	}
	return c, nil
}

// checkCluster fails if the server is that of a host in another cluster. Each request would otherwise time out.
func (c *Client) checkCluster(server *link) error {
	var service struct {
		Metadata struct{ Cluster, Host string }
	}
	reply, err := server.Request("$SRV.PING.carillon", nil, c.options.Timeout)
	if err != nil || json.Unmarshal(reply.Data, &service) != nil {
		return nil // No host may be up yet.
	}
	if name := service.Metadata.Cluster; name != c.options.Cluster && service.Metadata.Host == server.ConnectedServerName() {
		return fmt.Errorf("the cluster is named %s, not %s: set Options.Cluster", name, c.options.Cluster)
	}
	return nil
}

// Close ends all connections. Let Consume return first, so that it can leave its group.
func (c *Client) Close() { c.end() }

// A link is a connection that is replaced instead of reconnected, so it never sends a write late (rule 5).
type link struct {
	*nats.Conn
	opened time.Time
	use    context.Context
	retire context.CancelFunc // The link gets no new requests, and closes when those in flight have had their time.
}

func (l *link) isUsable() bool { return l != nil && l.use.Err() == nil && l.IsConnected() }

// A socket closes at its first failed write. nats.go writes under its lock, so a full socket holds up all calls, and the pings too.
type socket struct{ net.Conn }

func (s socket) Write(data []byte) (int, error) {
	count, err := s.Conn.Write(data)
	if err != nil {
		s.Close()
	}
	return count, err
}

type socketDialer struct{ nats.CustomDialer }

func (d socketDialer) Dial(network, address string) (net.Conn, error) {
	conn, err := d.CustomDialer.Dial(network, address)
	if err != nil {
		return nil, err
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		tcp.SetLinger(0) // Otherwise the kernel would still deliver what a closed connection has left.
	}
	return socket{conn}, nil
}

func (d socketDialer) SkipTLSHandshake() bool {
	own, ok := d.CustomDialer.(interface{ SkipTLSHandshake() bool })
	return ok && own.SkipTLSHandshake()
}

func withSockets(options *nats.Options) error {
	switch {
	case options.CustomDialer != nil:
		options.CustomDialer = socketDialer{options.CustomDialer}
	case options.Dialer != nil:
		options.CustomDialer = socketDialer{options.Dialer}
	default:
		options.CustomDialer = socketDialer{&net.Dialer{Timeout: options.Timeout}}
	}
	return nil
}

func (c *Client) dial(urls ...string) (*link, error) {
	use, retire := context.WithCancel(c.life)
	onEnd := func(*nats.Conn) { retire() }
	options := []nats.Option{nats.PingInterval(pingInterval), nats.MaxPingsOutstanding(2), nats.FlusherTimeout(2 * pingInterval)}
	if user := c.options.User; user != "" {
		options = append(options, nats.UserInfo(user, c.options.Token), nats.CustomInboxPrefix("_INBOX."+user))
	} else if c.options.Token != "" {
		options = append(options, nats.UserInfo("app", c.options.Token))
	}
	options = append(options, c.options.NATS...)
	options = append(options, withSockets, nats.NoReconnect(), nats.LameDuckModeHandler(onEnd), nats.ClosedHandler(onEnd))
	conn, err := nats.Connect(strings.Join(urls, ","), options...)
	if err != nil {
		retire()
		return nil, err
	}
	go func() {
		<-use.Done()
		pause(c.life, c.options.Timeout+groupTimeout)
		conn.Close()
	}()
	return &link{conn, time.Now(), use, retire}, nil
}

func (c *Client) anyServer(ctx context.Context) (*link, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.server.isUsable() {
		return c.server, nil
	} else if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	urls := c.options.Servers
	if c.server != nil {
		urls = append(distinct(c.server.Servers()), urls...)
	}
	server, err := c.dialAny(distinct(urls))
	if err == nil {
		c.server = server
	}
	return server, err
}

// dialAny tries the servers in random order. nats.go would wait for its whole timeout at each machine that is dead or frozen.
func (c *Client) dialAny(urls []string) (*link, error) {
	type attempt struct {
		link *link
		err  error
	}
	attempts, pending := make(chan attempt, len(urls)), 0
	defer func() {
		go func() {
			for ; pending > 0; pending-- {
				if late := <-attempts; late.err == nil {
					late.link.Close()
				}
			}
		}()
	}()
	failure := nats.ErrNoServers
	for order := rand.New(rand.NewSource(time.Now().UnixNano())).Perm(len(urls)); len(order) > 0 || pending > 0; {
		var next <-chan time.Time
		if len(order) > 0 {
			go func(url string) {
				link, err := c.dial(url)
				attempts <- attempt{link, err}
			}(urls[order[0]])
			order, pending, next = order[1:], pending+1, time.After(dialNext)
		}
		select {
		case <-next:
		case ended := <-attempts:
			if pending--; ended.err == nil {
				return ended.link, nil
			} else if _, isOutage := failure.(net.Error); isOutage || failure == nats.ErrNoServers {
				failure = ended.err // A refused login says more than a server that is down.
			}
		}
	}
	return nil, failure
}

func distinct(texts []string) (kept []string) {
	has := map[string]bool{}
	for _, text := range texts {
		if !has[text] {
			has[text], kept = true, append(kept, text)
		}
	}
	return kept
}

// moveOn gives up a server that answers, but may be cut off from the other hosts (rule 5).
func (c *Client) moveOn() {
	if !c.mutex.TryLock() {
		return // Another call may be connecting, which can take seconds.
	}
	defer c.mutex.Unlock()
	if time.Since(c.server.opened) > stayMin {
		c.server.retire()
	}
}

// within returns when the context ends, even if the call still waits for a connection or for the lock of nats.go.
func within[T any](ctx context.Context, call func() (*T, error)) (*T, error) {
	var result *T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = call()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// send makes one attempt, at any server unless the link is usable. If a host answers with an error, it returns both.
func (c *Client) send(ctx context.Context, wanted *link, request *nats.Msg, timeout time.Duration) (*nats.Msg, error) {
	to, err := within(ctx, func() (*link, error) {
		if c.life.Err() != nil || wanted.isUsable() {
			return wanted, c.life.Err()
		}
		return c.anyServer(ctx)
	})
	if err != nil {
		return nil, unavailable(err, "refused")
	}
	attempt, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reply, err := within(attempt, func() (*nats.Msg, error) { return to.RequestMsgWithContext(attempt, request) })
	switch {
	case errors.Is(err, nats.ErrMaxPayload):
		return nil, &Error{Status: 413, Code: "too_large", Detail: err.Error(), Outcome: "refused"}
	case errors.Is(err, nats.ErrNoResponders):
		return nil, unavailable(err, "refused")
	case err != nil:
		return nil, unavailable(err, "indeterminate")
	case reply.Header.Get("Carillon-Code") == "": // Rule 1.
		return reply, nil
	}
	failure := &Error{}
	if json.Unmarshal(reply.Data, failure) == nil && failure.Outcome == "" && failure.Status < 500 {
		failure.Outcome = "refused"
	} else if failure.Outcome == "" {
		failure.Outcome = "indeterminate"
	}
	return reply, failure
}

// retry repeats an attempt while its failure allows that (rule 3). One indeterminate attempt makes any later failure so.
func (c *Client) retry(ctx context.Context, mayRetry func(*Error) bool, attempt func(atOwner bool) error) error {
	isInDoubt, atOwner := false, true
	for count, backoff := 1, pauseMin; ; count++ {
		err := attempt(atOwner)
		var failure *Error
		if !errors.As(err, &failure) {
			if err != nil && isInDoubt {
				return unavailable(err, "indeterminate")
			}
			return err
		}
		if isInDoubt = isInDoubt || failure.Outcome == "indeterminate"; isInDoubt {
			failure.Outcome = "indeterminate"
		}
		atOwner = atOwner && failure.Status < 500
		if count >= movesAfter && failure.Status >= 503 {
			c.moveOn()
		}
		jitter := time.Duration(time.Now().UnixNano()) % (backoff / 2)
		wait := backoff - jitter + time.Duration(failure.RetryAfterMs)*time.Millisecond
		if count == attemptsMax || !mayRetry(failure) || c.life.Err() != nil || !pause(ctx, wait) {
			return err
		}
		if backoff *= 2; backoff > pauseMax {
			backoff = pauseMax
		}
	}
}

// pause returns false if the context ends first.
func pause(ctx context.Context, duration time.Duration) bool {
	timer, cancel := context.WithTimeout(ctx, duration)
	defer cancel()
	<-timer.Done()
	return ctx.Err() == nil
}

// Bucket reads and writes values of type T. A key is any string of 1 to 512 bytes.
type Bucket[T any] struct {
	Client *Client
	Name   string
	TTL    string // For written values: seconds to live, or "keep". The default is the bucket's own setting.
}

// Found is the result of a read.
type Found[T any] struct {
	Values      []T           // All siblings, newest first. It is empty if the key has no value.
	TTL         time.Duration // Until the newest value expires, or 0 if it never does.
	seen        string
	contentType string // Of the newest value; empty for plain JSON.
}

func (c *Client) subject(door, rest string) string {
	if user := c.options.User; user != "" {
		rest = "@" + user + "." + rest
	}
	return c.options.Cluster + "." + door + "." + rest
}

func (b Bucket[T]) subject(operation string) string {
	return b.Client.subject("kv", operation+"."+b.Name)
}

// terms are the optional parts of a request.
type terms[T any] struct {
	value       *T
	seen        string
	hasDeadline bool
	contentType string // Of the value that is replaced.
}

var charset = regexp.MustCompile(`(?i)(charset=)"?[\w.:-]+"?`)

// inTypeOf keeps the content type that was read, if that can hold the JSON. So a text is written back without quotes.
func inTypeOf(contentType string, data []byte) (string, []byte) {
	var text string
	isText := strings.HasPrefix(strings.ToLower(contentType), "text/")
	if contentType == "" || isText && (data[0] != '"' || json.Unmarshal(data, &text) != nil) {
		return "application/json", data
	} else if isText {
		data = []byte(text)
	}
	return charset.ReplaceAllString(contentType, "${1}utf-8"), data
}

// ask makes one attempt. The key travels in a header, since not every key is a valid subject.
func (b Bucket[T]) ask(ctx context.Context, atOwner bool, operation, key string, with terms[T]) (_ *nats.Msg, err error) {
	c, request := b.Client, nats.NewMsg(b.subject(operation))
	request.Header.Set("Carillon-Key", base64.RawURLEncoding.EncodeToString([]byte(key)))
	request.Header.Set("Carillon-Timeout", fmt.Sprint(c.options.Timeout.Milliseconds()))
	if operation == "get" {
		request.Header.Set("Carillon-Accept", "siblings") // Rule 4.
	}
	if with.seen != "" {
		request.Header.Set("Carillon-Context", with.seen)
	}
	if with.hasDeadline {
		request.Header.Set("Carillon-Deadline", fmt.Sprint(time.Now().Add(c.options.Timeout).UnixMilli()))
	}
	if with.value != nil {
		if request.Data, err = json.Marshal(with.value); err != nil {
			return nil, err
		}
		with.contentType, request.Data = inTypeOf(with.contentType, request.Data)
		request.Header.Set("Content-Type", with.contentType)
		if b.TTL != "" {
			request.Header.Set("Carillon-TTL", b.TTL)
		}
	}
	var owner *link
	if routes := c.routes.Load(); routes != nil && atOwner {
		owner = (*routes)[partitionOf(b.Name, key, len(*routes))]
	}
	return c.send(ctx, owner, request, c.options.Timeout+replyGrace) // Rule 2.
}

func (b Bucket[T]) read(ctx context.Context, atOwner bool, key string) (found Found[T], err error) {
	reply, err := b.ask(ctx, atOwner, "get", key, terms[T]{})
	if failure, ok := err.(*Error); ok && failure.Code != "not_found" {
		failure.Outcome = "refused" // A read stores nothing.
		return found, failure
	}
	found.seen = reply.Header.Get("Carillon-Context") // A deleted key has one too.
	if err != nil {
		return found, nil
	}
	found.TTL = ttlOf(reply)
	var siblings []sibling
	if err = json.Unmarshal(reply.Data, &siblings); err == nil {
		found.Values, err = valuesOf[T](siblings...)
	}
	if len(siblings) > 0 {
		found.contentType = siblings[0].ContentType
	}
	return found, err
}

func ttlOf(reply *nats.Msg) time.Duration {
	ttl, _ := time.ParseDuration(reply.Header.Get("Carillon-TTL") + "s")
	return ttl
}

type sibling struct {
	Value       json.RawMessage
	ContentType string `json:"content_type"`
	Encoding    string // Set if the value was stored as bytes, as without a Content-Type.
}

func valuesOf[T any](siblings ...sibling) ([]T, error) {
	values := make([]T, len(siblings))
	for at, each := range siblings {
		if each.Encoding != "" {
			return nil, errors.New("a value was not stored as JSON")
		} else if err := json.Unmarshal(each.Value, &values[at]); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// Get reads all values of a key.
func (b Bucket[T]) Get(ctx context.Context, key string) (found Found[T], err error) {
	err = b.Client.retry(ctx, (*Error).isTemporary, func(atOwner bool) error {
		found, err = b.read(ctx, atOwner, key)
		return err
	})
	return found, err
}

// Update replaces a key's values with what change makes of them. It loses no concurrent update in a plain or a consistent bucket.
// Counters, sets and maps are refused. Other buckets keep only one of two such updates. The function has to merge all siblings.
// It also has to be idempotent, like adding to a set: after a failure it is called again, and may find its own result.
//
// An indeterminate write is retried at once, but Update succeeds only when that write has timed out. Until then it could bring
// back a key that the caller deletes next.
func (b Bucket[T]) Update(ctx context.Context, key string, change func(siblings []T) T) error {
	c, doubtEnds := b.Client, time.Time{}
	refused := c.deadlineRefused.Load()
	hasDeadline := refused == nil || time.Since(*refused) > recheckAfter
	mayRetry := func(e *Error) bool { return e.isTemporary() || e.Status == 409 || e.Status == 412 }
	err := c.retry(ctx, mayRetry, func(atOwner bool) error {
		found, err := b.read(ctx, atOwner, key)
		if err == nil {
			err = b.checkType(ctx)
		}
		if err != nil {
			return err
		}
		operation, value := "put", change(found.Values)
		if len(found.Values) == 0 {
			operation = "create" // In a consistent bucket, a put without a context would replace another writer's value.
		}
		for {
			sent := time.Now()
			reply, err := b.ask(ctx, atOwner, operation, key, terms[T]{&value, found.seen, hasDeadline, found.contentType})
			failure, ok := err.(*Error)
			if !ok {
				return err
			}
			// A host of 0.8.0 refuses any deadline, and a host whose clock is ahead gives up early. Neither may fail the update.
			isEarly := hasDeadline && reply != nil && time.Since(sent) < c.options.Timeout
			if failure.Outcome == "indeterminate" && hasDeadline {
				doubtEnds = sent.Add(c.options.Timeout + lateMargin)
			} else if failure.Outcome == "indeterminate" {
				doubtEnds = sent.Add(2*c.options.Timeout + time.Second) // It may first wait out a short freeze of its host.
			} else if isEarly && strings.Contains(strings.ToLower(failure.Detail), "deadline") {
				c.deadlineRefused.Store(&sent)
				hasDeadline = false
				continue
			}
			if isEarly && failure.Status >= 503 {
				hasDeadline = false
			}
			return err
		}
	})
	if rest := time.Until(doubtEnds); err == nil && rest > 0 && !pause(ctx, rest) {
		return unavailable(ctx.Err(), "indeterminate")
	}
	return err
}

type bucketType struct {
	Type  string
	asked time.Time
}

// checkType refuses a bucket of counters, sets or maps, where a put ignores its context and erases concurrent changes.
// A bucket whose type cannot be read passes, since your own NATS servers may forbid admin requests.
func (b Bucket[T]) checkType(ctx context.Context) error {
	c := b.Client
	stored, _ := c.types.Load(b.Name)
	known, _ := stored.(bucketType)
	if time.Since(known.asked) > recheckAfter {
		payload, _ := json.Marshal(map[string]string{"bucket": b.Name})
		request := &nats.Msg{Subject: c.subject("admin", "bucket-get"), Data: payload}
		if reply, err := c.send(ctx, nil, request, c.options.Timeout); err == nil {
			json.Unmarshal(reply.Data, &known)
		}
		known.asked = time.Now()
		c.types.Store(b.Name, known)
	}
	if kind := known.Type; kind == "counter" || kind == "set" || kind == "map" {
		detail := fmt.Sprintf("Update would erase concurrent changes in %s, a bucket of %ss: send operations to kv.update", b.Name, kind)
		return &Error{Status: 400, Code: "bad_request", Detail: detail, Outcome: "refused"}
	}
	return nil
}

// Set replaces whatever the key holds.
func (b Bucket[T]) Set(ctx context.Context, key string, value T) error {
	_, err := b.writeOnce(ctx, "set", key, &value)
	return err
}

// Delete removes whatever the key holds.
func (b Bucket[T]) Delete(ctx context.Context, key string) error {
	_, err := b.writeOnce(ctx, "delete", key, nil)
	return err
}

// Increment adds to a whole number, and returns the result with its time to live, which is 0 if it never expires. A key without a
// value counts as 0, and b.TTL applies only if the key has no expiry yet. In a plain bucket, a network partition can lose
// increments or return a number twice, so use a consistent bucket if the count must be exact.
func (b Bucket[T]) Increment(ctx context.Context, key string, by int64) (count int64, ttl time.Duration, err error) {
	operations := Bucket[map[string]int64](b)
	reply, err := operations.writeOnce(ctx, "update", key, &map[string]int64{"count": by})
	if err != nil {
		return 0, 0, err
	}
	err = json.Unmarshal(reply.Data, &count)
	return count, ttlOf(reply), err
}

// writeOnce leaves an indeterminate write to the caller. Repeating it could erase a value written in between, or count twice.
func (b Bucket[T]) writeOnce(ctx context.Context, operation, key string, value *T) (reply *nats.Msg, err error) {
	mayRetry := func(e *Error) bool { return e.isTemporary() && e.Outcome == "refused" }
	err = b.Client.retry(ctx, mayRetry, func(atOwner bool) error {
		reply, err = b.ask(ctx, atOwner, operation, key, terms[T]{value: value})
		return err
	})
	return reply, err
}

// Change is what a consumer gets. Op is "put", "delete" or "expire". Without a key it is "gap" or "current": see docs/changes.md.
type Change[T any] struct {
	Op, Key string
	Values  []T   // All siblings of a put, newest first.
	Err     error // Set if the values could not be read or decoded. Return it to get the change again.
}

type groupReply struct {
	Number  int64
	Gap     string
	Current bool
	Changes []struct {
		Op, Key, Code string
		KeyBytes      []byte `json:"key_base64"`
		Siblings      []sibling
		sibling
	}
}

// Consume shares the changes of the keys with a prefix among the members of a group (docs/groups.md). A new group begins with
// all existing keys. A change may come twice, and comes again if handle fails. After 5 s in handle, another member may get it too.
// It outlasts outages, and returns when the context ends, a request is refused, or handle fails for "gap" or "current".
func (b Bucket[T]) Consume(ctx context.Context, group, prefix string, handle func(Change[T]) error) error {
	c, member := b.Client, strings.TrimPrefix(nats.NewInbox(), nats.InboxPrefix)
	report := map[string]any{"seen": 0} // What the next request says about the last reply.
	pull := func(ctx context.Context) (reply groupReply, sent time.Time, err error) {
		report["group"], report["member"], report["prefix"] = group, member, prefix
		report["start"], report["wait_ms"] = "first", groupWait.Milliseconds()
		payload, _ := json.Marshal(report)
		err = c.retry(ctx, (*Error).isTemporary, func(bool) error {
			sent = time.Now()
			message, err := c.send(ctx, nil, &nats.Msg{Subject: b.subject("changes"), Data: payload}, groupTimeout)
			if err != nil {
				return err
			}
			return json.Unmarshal(message.Data, &reply)
		})
		return reply, sent, err
	}
	leave := func() {
		ctx, cancel := context.WithTimeout(c.life, groupTimeout)
		defer cancel()
		report["leave"] = true
		pull(ctx) // If this fails, the lease runs out instead.
		report = map[string]any{"seen": 0}
	}
	defer leave()
	for {
		reply, sent, err := pull(ctx)
		if failure, ok := err.(*Error); ok && failure.isOutage() && c.life.Err() == nil && pause(ctx, pauseMax) {
			continue
		}
		if err == nil && reply.Gap != "" {
			err = handle(Change[T]{Op: "gap"})
		}
		if err == nil && reply.Current {
			err = handle(Change[T]{Op: "current"})
		}
		if ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			return err
		}
		changes, keys := changesOf[T](reply)
		report = map[string]any{"seen": reply.Number, "keys": keys}
		for handled, change := range changes {
			if ctx.Err() != nil || time.Since(sent) > groupLease/2 {
				report["handled"], report["failed"] = handled, false
				leave() // Gives back the rest. The next request joins again.
				break
			}
			report["handled"], report["failed"] = handled, true // Set first, so that a panic confirms nothing more.
			if handle(change) != nil {
				break
			}
			delete(report, "handled")
			delete(report, "failed")
		}
	}
}

func changesOf[T any](reply groupReply) (changes []Change[T], keys []any) {
	keys = []any{}
	for _, given := range reply.Changes {
		change := Change[T]{Op: given.Op, Key: given.Key + string(given.KeyBytes)}
		switch {
		case given.Code != "":
			change.Err = fmt.Errorf("the change has no value: %s", given.Code)
		case given.Siblings != nil:
			change.Values, change.Err = valuesOf[T](given.Siblings...)
		case given.Value != nil:
			change.Values, change.Err = valuesOf[T](given.sibling)
		}
		changes, keys = append(changes, change), append(keys, map[string][]byte{"key_base64": []byte(change.Key)})
	}
	return changes, keys
}

// The rest of this file serves only Options.AskOwners.

type ringReply struct {
	Partitions int
	Owners     [][]int
	Hosts      []struct {
		Name, State string
		Threads     int
		IsAside     bool
	}
}

// followRing connects to the owners in the background, so that no request waits for a thread that is out of reach.
func (c *Client) followRing() {
	var threads map[string]*link
	for isOpen := true; isOpen; isOpen = pause(c.life, ringInterval) {
		var ring ringReply
		if !c.lookUp("ring", &ring) || ring.Partitions == 0 {
			continue
		}
		routes, used := make([]*link, ring.Partitions), map[string]*link{}
		for partition, owners := range ring.Owners {
			for _, index := range owners {
				if host := ring.Hosts[index]; (host.State == "up" || host.State == "leaving") && !host.IsAside {
					name := fmt.Sprintf("%s.data-%d", host.Name, partition%host.Threads)
					if _, isTried := used[name]; !isTried {
						used[name] = c.threadLink(name, threads[name])
					}
					routes[partition] = used[name]
					break
				}
			}
		}
		c.routes.Store(&routes)
		for name, thread := range threads {
			if thread != nil && thread != used[name] {
				thread.retire()
			}
		}
		threads = used
	}
}

// threadLink returns nil if this client cannot or may not reach the thread. Its requests then go to a server.
func (c *Client) threadLink(name string, known *link) (thread *link) {
	if known.isUsable() {
		return known
	}
	subject := "c." + name + "-link.~"
	if c.options.User != "" {
		subject = "link." + name
	}
	var address struct{ URL string }
	if c.lookUp(subject, &address) && address.URL != "" {
		thread, _ = c.dial(address.URL)
	}
	return thread
}

func (c *Client) lookUp(subject string, result any) bool {
	reply, err := c.send(c.life, nil, &nats.Msg{Subject: c.options.Cluster + "." + subject}, c.options.Timeout)
	return err == nil && json.Unmarshal(reply.Data, result) == nil
}

func partitionOf(bucket, key string, partitions int) int {
	return int(uint64(xxh32([]byte(bucket+"\x00"+key))) * uint64(partitions) >> 32)
}

// xxh32 is XXH32 with seed 0, which Go's standard library lacks.
func xxh32(data []byte) uint32 {
	var p1, p2, p3, p4, p5 uint32 = 0x9e3779b1, 0x85ebca77, 0xc2b2ae3d, 0x27d4eb2f, 0x165667b1
	word, rotate := binary.LittleEndian.Uint32, bits.RotateLeft32
	hash, length := p5, uint32(len(data))
	if length >= 16 {
		lanes := [4]uint32{p1 + p2, p2, 0, -p1}
		for ; len(data) >= 16; data = data[16:] {
			for at := range lanes {
				lanes[at] = rotate(lanes[at]+word(data[4*at:])*p2, 13) * p1
			}
		}
		hash = rotate(lanes[0], 1) + rotate(lanes[1], 7) + rotate(lanes[2], 12) + rotate(lanes[3], 18)
	}
	for hash += length; len(data) >= 4; data = data[4:] {
		hash = rotate(hash+word(data)*p3, 17) * p4
	}
	for _, last := range data {
		hash = rotate(hash+uint32(last)*p5, 11) * p1
	}
	hash = (hash ^ hash>>15) * p2
	hash = (hash ^ hash>>13) * p3
	return hash ^ hash>>16
}
