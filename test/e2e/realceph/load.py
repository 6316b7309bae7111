#!/usr/bin/python3
"""Usage: load.py SECONDS_BETWEEN_WRITES

Writes objects to the pool "test" until /tmp/stop exists, then verifies them all and prints their number.
"""
import os
import random
import sys
import time

import rados


def content(number):
    return random.Random(number).randbytes(16384)


with rados.Rados(conffile="") as cluster, cluster.open_ioctx("test") as pool:
    written = 0
    while written < 100 or not os.path.exists("/tmp/stop"):
        pool.write_full(str(written), content(written))
        written += 1
        if written > 100:
            time.sleep(float(sys.argv[1]))
    for number in range(written):
        if pool.read(str(number), 1 << 20) != content(number):
            sys.exit(f"object {number} is corrupt")
    print(written)
