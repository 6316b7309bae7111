// Command testbox reads and writes files and opens connections in test Pods, whose images have no shell.
//
//	testbox write FILE TEXT   append TEXT as a line, print the file, then wait for a signal
//	testbox append FILE TEXT  append TEXT as a line and exit
//	testbox read FILE         print the file and exit
//	testbox dial ADDRESS...   print the TCP addresses that accept a connection within ten seconds
package main

import (
	"fmt"
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 3 && args[0] == "write":
		if err := add(args[1], args[2]); err != nil {
			return err
		}
		if err := show(args[1]); err != nil {
			return err
		}
		end := make(chan os.Signal, 1)
		signal.Notify(end, syscall.SIGINT, syscall.SIGTERM)
		<-end
		return nil
	case len(args) == 3 && args[0] == "append":
		return add(args[1], args[2])
	case len(args) == 2 && args[0] == "read":
		return show(args[1])
	case len(args) > 1 && args[0] == "dial":
		dial(args[1:])
		return nil
	}
	return fmt.Errorf("usage: testbox write FILE TEXT | append FILE TEXT | read FILE | dial ADDRESS...; not %q", args)
}

func dial(addresses []string) {
	var done sync.WaitGroup
	for _, address := range addresses {
		done.Go(func() {
			if conn, err := net.DialTimeout("tcp", address, 10*time.Second); err == nil {
				fmt.Println(address)
				_ = conn.Close()
			}
		})
	}
	done.Wait()
}

func add(file, text string) error {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o640)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = fmt.Fprintln(f, text)
	return err
}

func show(file string) error {
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	_, err = os.Stdout.Write(content)
	return err
}
