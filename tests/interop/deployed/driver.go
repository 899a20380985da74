// The command line of the Go drivers; clients.py describes it.
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"time"
)

const partitions = 3

type record struct {
	key, value string
	time       time.Time
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func show(partition int, offset int64, at time.Time, key, value []byte) {
	fmt.Printf("%d,%d,%d,%x,%x\n", partition, offset, at.UnixMilli(), key, value)
}

func input() (records []record) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var each record
		var ms int64
		_, err := fmt.Sscan(lines.Text(), &ms, &each.key, &each.value)
		check(err)
		each.time = time.UnixMilli(ms)
		records = append(records, each)
	}
	return
}

func untilInputEnds() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	return ctx
}

func main() {
	brokers, topic, argument := []string{os.Args[2]}, os.Args[3], os.Args[4]
	switch os.Args[1] {
	case "produce":
		produce(brokers, topic, argument, input())
	case "consume":
		consume(untilInputEnds(), brokers, topic, argument)
	case "seek":
		ms, err := strconv.ParseInt(argument, 10, 64)
		check(err)
		ctx := untilInputEnds()
		for partition := 0; partition < partitions; partition++ {
			go seek(brokers, topic, partition, time.UnixMilli(ms))
		}
		<-ctx.Done()
	}
}
