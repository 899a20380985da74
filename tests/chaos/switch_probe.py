"""The isolated half of ``test_switch``: it measures UDP and TCP traffic between two namespaces under each
link fault.
"""

import json
import os
import socket
import subprocess
import sys
import time

from tests.chaos import isolation
from tests.chaos.switch import CLIENTS, CUT, Link, Switch, address

NODE = 10
PORT = 7000
SENT = 300
SECONDS = 0.5
BYTES = 8 << 20
ECHO = f"""
import socket, threading
datagrams = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
datagrams.bind(("{address(NODE)}", {PORT}))
stream = socket.create_server(("{address(NODE)}", {PORT}))
def sink():
    while True:
        connection, _ = stream.accept()
        with connection:
            count = 0
            while count < {BYTES}:
                count += len(connection.recv(1 << 20))
            connection.sendall(b"done")
threading.Thread(target=sink, daemon=True).start()
print("ready", flush=True)
heard = 0
while True:
    data, sender = datagrams.recvfrom(2000)
    heard += data == b"?"
    datagrams.sendto(b"%d" % heard if data == b"heard" else data, sender)
"""


def main(arguments: list[str]) -> None:
    """Print the measurements as one line of JSON. With any argument, first sleep so that the caller can kill
    the run.
    """
    isolation.settle()
    prefix = isolation.make_namespace("there")
    switch = Switch({CLIENTS: None, NODE: "there"})
    echo = subprocess.Popen([*prefix, sys.executable, "-c", ECHO], stdout=subprocess.PIPE)
    assert echo.stdout is not None
    assert echo.stdout.readline() == b"ready\n"
    if arguments:
        print("waiting", flush=True)
        time.sleep(100)
    probe = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    probe.settimeout(SECONDS)
    probe.connect((address(NODE), PORT))
    both = [(CLIENTS, NODE), (NODE, CLIENTS)]
    results: dict[str, object] = {"sent": SENT, "whole": round_trip(probe, switch)}
    switch.set(both, CUT)
    results["cut"] = round_trip(probe, switch)
    switch.heal()
    results["healed"] = round_trip(probe, switch)
    switch.set([(NODE, CLIENTS)], CUT)
    results["one way"] = round_trip(probe, switch)
    switch.heal()
    switch.set([(CLIENTS, NODE)], Link(loss=0.3))
    results["lossy"] = count_echoes(probe)
    switch.set([(CLIENTS, NODE)], Link(repeated=1.0))
    results["repeated"] = count_echoes(probe)
    switch.set([(CLIENTS, NODE)], Link(delay_ms=200))
    began = time.monotonic()
    probe.send(b"?")
    probe.recv(100)
    results["delay_s"] = time.monotonic() - began
    switch.heal()
    began = time.monotonic()
    with socket.create_connection((address(NODE), PORT)) as stream:
        stream.sendall(bytes(BYTES))
        assert stream.recv(4) == b"done"
    results["megabytes_per_second"] = BYTES / 1e6 / (time.monotonic() - began)
    results["counts"] = switch.counts()
    switch.close()
    echo.kill()
    echo.wait()
    print(json.dumps(results), flush=True)
    os._exit(0)


def round_trip(probe: socket.socket, switch: Switch) -> list[bool]:
    """Send a datagram and return whether (it arrived, its echo came back)."""
    before = switch.counts()["carried"]
    probe.send(b"?")
    try:
        probe.recv(100)
        return [True, True]
    except TimeoutError:
        return [switch.counts()["carried"] > before, False]


def count_echoes(probe: socket.socket) -> int:
    """Send `SENT` datagrams and return the number of echoes."""
    count = 0
    for number in range(SENT):
        probe.send(b"?")
        last = number == SENT - 1
        probe.settimeout(SECONDS if last else 0.001)
        try:
            while True:
                probe.recv(100)
                count += 1
        except TimeoutError, BlockingIOError:
            continue
    probe.settimeout(SECONDS)
    return count


if __name__ == "__main__":
    main(sys.argv[1:])
