package helenustest

import (
	"bufio"
	"fmt"
	"io"
	"math/rand"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// keeper starts a program and reads its own input until that ends, as it does with this process
// however it ends. Then the program and its directory go.
const keeper = `
directory=$1
shift
"$@" </dev/null &
echo $!
exec >/dev/null
cat
kill -9 $!
wait $! 2>/dev/null
rm -rf "$directory"
`

var (
	numbers     = rand.New(rand.NewSource(time.Now().UnixNano() ^ int64(os.Getpid())<<32))
	numbersLock sync.Mutex
)

// random gives a number below n. Tests may run in parallel.
func random(n int) int {
	numbersLock.Lock()
	defer numbersLock.Unlock()
	return numbers.Intn(n)
}

// Node is a running helenusd in a directory of its own.
type Node struct {
	Host      string
	Port      int
	directory string
	pid       int
	keeper    *exec.Cmd
	input     io.WriteCloser
	output    *bufio.Reader
}

// program finds one beside $HELENUSD, or on the path.
func program(name string) (string, error) {
	if named := os.Getenv("HELENUSD"); named != "" {
		return filepath.Join(filepath.Dir(named), name), nil
	}
	found, err := exec.LookPath(name)
	if err != nil {
		return "", fmt.Errorf("no %s: install Helenus, or set HELENUSD to the path of helenusd", name)
	}
	return found, nil
}

// freePort finds one that nobody listens on now, below those that outgoing connections take.
func freePort(host string) int {
	for {
		port := 12000 + random(20000)
		l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
		if err == nil {
			l.Close()
			return port
		}
	}
}

func twoFreePorts(host string) (int, int) {
	for {
		if a, b := freePort(host), freePort(host); a != b {
			return a, b
		}
	}
}

// start runs a node; template is the directory of a stopped one, or empty.
func start(host string, port, storagePort int, template string, options ...string) (*Node, error) {
	for left := 9; ; left-- {
		n := &Node{Host: host, Port: port}
		if port == 0 {
			n.Port, storagePort = twoFreePorts(host)
		}
		err := n.run(storagePort, template, options)
		if err == nil || port != 0 || left == 0 || !strings.Contains(err.Error(), "in use") {
			return n, err
		}
	}
}

func (n *Node) run(storagePort int, template string, options []string) error {
	helenusd, err := program("helenusd")
	if err != nil {
		return err
	}
	if n.directory, err = os.MkdirTemp("", "helenus-test."); err != nil {
		return err
	}
	data, said := n.data(), filepath.Join(n.directory, "log")
	if template != "" {
		if out, err := exec.Command("cp", "-r", template, data).CombinedOutput(); err != nil {
			return fmt.Errorf("cp: %s", out)
		}
	}
	log, err := os.Create(said)
	if err != nil {
		return err
	}
	defer log.Close()
	arguments := append([]string{"-c", keeper, "helenus-test", n.directory, helenusd,
		"--directory", data, "--rpc-address", n.Host,
		"--native-transport-port", strconv.Itoa(n.Port), "--storage-port", strconv.Itoa(storagePort),
		"--shards", "1", "--loops", "1", "--admin-port", "0", "--commitlog-sync", "periodic",
		"--auto-snapshot", "false"}, options...)
	n.keeper = exec.Command("sh", arguments...)
	n.keeper.Stderr = log
	n.keeper.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if n.input, err = n.keeper.StdinPipe(); err != nil {
		return err
	}
	output, err := n.keeper.StdoutPipe()
	if err != nil {
		return err
	}
	if err = n.keeper.Start(); err != nil {
		return err
	}
	n.output = bufio.NewReader(output)
	line, _ := n.output.ReadString('\n')
	n.pid, _ = strconv.Atoi(strings.TrimSpace(line))
	for err == nil {
		if line, err = n.output.ReadString('\n'); strings.Contains(line, "serving CQL") {
			return nil
		}
	}
	text, _ := os.ReadFile(said)
	n.Stop()
	return fmt.Errorf("helenusd did not start:\n%s", text)
}

// load runs the statements of a CQL file, as cqlsh does; the user's cqlshrc is for other servers.
func (n *Node) load(file, keyspace string) error {
	cqlsh, err := program("cqlsh")
	if err != nil {
		return err
	}
	out, err := exec.Command(cqlsh, "--cqlshrc", os.DevNull, "-f", file, "-k", keyspace, n.Host,
		strconv.Itoa(n.Port)).CombinedOutput()
	if err != nil || len(out) > 0 {
		return fmt.Errorf("%s: %s", file, out)
	}
	return nil
}

// rest ends the node and leaves what it stored, until this process ends.
func (n *Node) rest() {
	_ = syscall.Kill(n.pid, syscall.SIGTERM)
	_, _ = io.Copy(io.Discard, n.output)
}

func (n *Node) data() string {
	return filepath.Join(n.directory, "data")
}

// Stop ends the node at once and removes all that it stored.
func (n *Node) Stop() {
	n.input.Close()
	_ = n.keeper.Wait()
}
