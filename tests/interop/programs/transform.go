// A transform on the bare interface, for Go without the SDK: it copies every record, and panics at "panic".
package main

import (
	"bytes"
	"fmt"
	"os"
	"unsafe"
)

//go:wasmimport redpanda_transform check_abi_version_1
func check()

//go:wasmimport redpanda_transform read_batch_header
func readBatchHeader(baseOffset, recordCount, leaderEpoch, attributes, lastOffsetDelta, baseTimestamp, maxTimestamp, producerID, producerEpoch, baseSequence unsafe.Pointer) int32

//go:wasmimport redpanda_transform read_next_record
func readNextRecord(attributes, timestamp, offset, data unsafe.Pointer, size int32) int32

//go:wasmimport redpanda_transform write_record
func writeRecord(data unsafe.Pointer, size int32) int32

func main() {
	check()
	fmt.Println("mode", os.Getenv("MODE"))
	var header [10]int64
	var place [3]int64
	at := func(field int) unsafe.Pointer { return unsafe.Pointer(&header[field]) }
	for {
		largest := readBatchHeader(at(0), at(1), at(2), at(3), at(4), at(5), at(6), at(7), at(8), at(9))
		if largest < 0 {
			return
		}
		buffer := make([]byte, largest)
		for left := int32(header[1]); left > 0; left-- {
			size := readNextRecord(unsafe.Pointer(&place[0]), unsafe.Pointer(&place[1]), unsafe.Pointer(&place[2]), unsafe.Pointer(&buffer[0]), largest)
			if size < 0 {
				panic(fmt.Sprint("read_next_record: ", size))
			}
			if bytes.HasSuffix(buffer[:size], []byte("panic\x00")) {
				panic("as asked")
			}
			if written := writeRecord(unsafe.Pointer(&buffer[0]), size); written != size {
				panic(fmt.Sprint("write_record: ", written))
			}
		}
	}
}
