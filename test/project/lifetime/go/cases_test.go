package cases

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"dohle"
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func report(text string) {
	file, err := os.OpenFile(os.Getenv("EVENTS"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	must(err)
	fmt.Fprintln(file, strings.TrimSpace(text))
	must(file.Close())
}

func connect(address string) {
	connection, err := net.Dial("tcp", address)
	must(err)
	must(connection.Close())
}

func TestHang(t *testing.T) {
	server := dohle.Start(t, dohle.Options{Nodes: 1, Arguments: []string{"--log-level", "debug"}})
	t.Cleanup(func() {
		time.Sleep(500 * time.Millisecond) // Time for a server that has got the signal to end.
		must(server.Reset())
		connect(server.Bootstrap)
		report("teardown")
	})
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt)
	report(string(server.Ready))
	<-interrupted
}

func TestParallel(t *testing.T) {
	ended := make(chan struct{})
	t.Run("quick", func(t *testing.T) {
		t.Parallel()
		t.Cleanup(func() { close(ended) })
		dohle.Start(t, dohle.Options{})
	})
	t.Run("slow", func(t *testing.T) {
		t.Parallel()
		server := dohle.Start(t, dohle.Options{})
		<-ended
		connect(server.Bootstrap)
		report("done")
	})
}

func addressOnly() string {
	server, err := dohle.New(dohle.Options{})
	must(err)
	return server.Bootstrap
}

func TestShared(t *testing.T) {
	address := addressOnly()
	runtime.GC()
	port, err := strconv.Atoi(os.Getenv("PORT"))
	must(err)
	server := dohle.Start(t, dohle.Options{Nodes: 1, Ports: []int{port}, NodeIDs: []int{7}, Topics: map[string]int{"t": 1}})
	runtime.GC()
	must(server.Kill(7))
	must(server.Reset())
	producer := exec.Command("kcat", "-P", "-b", "localhost:"+os.Getenv("PORT"), "-t", "t", "-K", ":", "-H", "h")
	producer.Stdin = strings.NewReader("\xff:v\n")
	must(producer.Run())
	requests, err := server.Requests("Produce", nil)
	must(err)
	record := requests[0].Records[0]
	if got := fmt.Sprintf("%s %q %q %v", record.Topic, record.Key, record.Value, record.Headers); got != `t "\xff" "v" [{h []}]` {
		t.Fatal(got)
	}
	connect(address)
	report("done")
}
