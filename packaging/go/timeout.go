package dohle

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

var loaded = time.Now()

// deadlineOfRun estimates when `go test -timeout` expires: too early by what TestMain takes before it runs the tests.
// The flags may not have been parsed yet.
func deadlineOfRun() (deadline time.Time, ok bool) {
	for _, word := range os.Args[1:] {
		if text, found := strings.CutPrefix(word, "-test.timeout="); found {
			timeout, err := time.ParseDuration(text)
			deadline, ok = loaded.Add(timeout), err == nil && timeout > 0
		}
	}
	return deadline, ok
}

func deadlineOfTest(t testing.TB) (deadline time.Time, ok bool) {
	defer func() { _ = recover() }() // Deadline panics inside testing/synctest.
	if test, isTest := t.(*testing.T); isTest {
		return test.Deadline()
	}
	return deadlineOfRun()
}

// showLogBefore prints the log shortly before the deadline, since a timeout ends the process without any cleanup.
func (d *Dohle) showLogBefore(deadline time.Time) {
	margin := min(deadline.Sub(loaded)/10, time.Second)
	d.alarm = time.AfterFunc(time.Until(deadline)-margin, func() {
		fmt.Fprintf(os.Stderr, "The tests are about to time out. Dohle log:\n%s\n", d.Log())
	})
}
