#!/usr/bin/env python3
"""What `./dev` says about a build, and that nothing goes on after one that failed; with stand-ins for cmake and ninja.

usage: dev_says.py --source FOLDER
"""
import argparse
import os
import shutil
import subprocess
import sys
import tempfile

from requests import check

STAND_INS = {"ninja": 'echo "ninja $*"; exit ${NINJA_EXIT:-0}',
             "cmake": "mkdir -p build/$2; exit ${CMAKE_EXIT:-0}",
             "dpkg-query": 'echo "${DPKG_SAYS:-ok installed}"', "apt-get": "exit ${APT_EXIT:-100}", "sudo": '"$@"',
             "service": ":", "update-rc.d": 'echo "it went on: $*"',
             "ldconfig": "echo it went on"}
# Verbs that build first, and the programs that they run then.
BUILDING = ("test", "test unit", "test all", "test ^base_test$", "demo", "sim", "fuzz", "coverage",
            "mutants", "bench", "soak", "interop", "tidy", "package", "install --prefix p")
WHAT_FOLLOWS = ("tools/run-tests", "tools/fuzz", "tools/coverage", "tools/mutants", "tools/soak", "tools/lint",
                "bench/run", "tools/package", "build/release/ginnel", "build/release/ginnel-sim")
# A compiler's error, ^C, a configuration that fails, a package that cannot be installed.
FAILURES = ({"NINJA_EXIT": "1"}, {"NINJA_EXIT": "130"}, {"CMAKE_EXIT": "1"}, {"DPKG_SAYS": "unknown"})


def put_program(folder, name, command):
    path = os.path.join(folder, name)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as file:
        file.write(f"#!/bin/sh\n{command}\n")
    os.chmod(path, 0o755)


def nothing_follows_a_failure(folder, environment):
    for name in WHAT_FOLLOWS:
        put_program(folder, name, "echo it went on")
    good = True
    for verb in BUILDING:
        def run(failure):
            return subprocess.run(["./dev", *verb.split()], cwd=folder, env={**environment, **failure}, text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        for failure in FAILURES:
            done = run(failure)
            good &= check(f"./dev {verb} ends with its build: {failure}",
                          done.returncode != 0 and "it went on" not in done.stdout, done.stdout)
        done = run({})
        good &= check(f"./dev {verb} goes on after a build", "it went on" in done.stdout, done.stdout)
    return good


def only_new_servers_are_switched_off(folder, environment):
    new, old = (subprocess.run(["./dev", "deps"], cwd=folder, env={**environment, "APT_EXIT": "0", "DPKG_SAYS": state},
                               text=True, capture_output=True, check=True).stderr
                for state in ("unknown", "ok installed"))
    return (check("a server that it installs is switched off", "etcd disable" in new and "serf disable" in new, new)
            & check("one that was there is left alone", old == "", old))


def an_unknown_test_is_a_failure(source, folder):
    with open(os.path.join(folder, "CTestTestfile.cmake"), "w", encoding="utf-8") as file:
        file.write("add_test(there true)\n")
    done = subprocess.run([os.path.join(source, "tools", "run-tests"), folder, "their"], text=True,
                          capture_output=True, check=False)
    return check("a name that no test has is a failure",
                 done.returncode == 1 and "no test has such a name" in done.stdout, done.stdout)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--source", required=True)
    source = parser.parse_args().source
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(os.path.join(source, "dev"), folder)
        shutil.copytree(os.path.join(source, "packaging"), os.path.join(folder, "packaging"))
        for name, command in STAND_INS.items():
            put_program(folder, name, command)
        environment = {**os.environ, "PATH": folder + ":" + os.environ["PATH"]}
        first, again = (subprocess.run(["./dev", "build", "release"], cwd=folder, env=environment, text=True,
                                       capture_output=True, check=True).stderr for _ in range(2))
        good = check("the first build says how long it takes", "takes 5 to 15 minutes" in first, first)
        good &= check("the next one has nothing to say", again == "", again)
        good &= nothing_follows_a_failure(folder, environment)
        good &= only_new_servers_are_switched_off(folder, environment)
        good &= an_unknown_test_is_a_failure(source, folder)
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
