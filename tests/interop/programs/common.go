// What the Go clients of these tests share; compiled together with each of them.
package main

import "time"

const (
	partitions = 4
	records    = 400
	deadline   = time.Minute
)

// must ends the program on an error.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// until polls a condition, and ends the program when it does not come true in time.
func until(condition func() bool, what string) {
	for end := time.Now().Add(deadline); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			panic(what + " did not happen in time")
		}
	}
}
