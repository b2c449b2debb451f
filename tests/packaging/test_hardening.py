"""Checks that ELF files were built with hardening. OBJDUMP selects a cross objdump."""
import os
import re
import subprocess

import pytest

OBJDUMP = os.environ.get("OBJDUMP", "objdump")
# Per architecture: the marker of an indirect branch target, and a stack probe.
INSTRUCTIONS = {
    "elf64-x86-64": (r"\tendbr64", r"sub +\$0x1000,%rsp\n.*(orq|movq) +\$0x0,\(%rsp\)"),
    "elf64-littleaarch64": (r"\t(paciasp|bti)", r"sub\tsp, sp, #0x10, lsl #12\n.*str\txzr, \[sp"),
}


def objdump(*arguments):
    return subprocess.check_output([OBJDUMP, *arguments], text=True,
                                   env={**os.environ, "LC_ALL": "C"})


def checks(path, stripped):
    """Yields (property, whether the file has it)."""
    headers = objdump("--file-headers", "--private-headers", "--dynamic-syms", path)
    flags = re.search(r"^ +FLAGS +(\w+)", headers, re.M)
    df_bind_now = 8
    yield "position independent", re.search(r"DYNAMIC, D_PAGED", headers)
    yield "full RELRO", " RELRO " in headers and flags and int(flags[1], 16) & df_bind_now
    yield "non-executable stack", re.search(r" STACK .*\n.* flags rw-", headers)
    yield "stack protector", "__stack_chk_fail" in headers
    yield "_FORTIFY_SOURCE", re.search(r" __\w+_chk$", headers, re.M)
    yield "_GLIBCXX_ASSERTIONS", "__glibcxx_assert_fail" in headers
    if stripped:
        yield "stripped", "no symbols" in objdump("--syms", path)
    if patterns := INSTRUCTIONS.get(re.search(r"file format (\S+)", headers)[1]):
        code = objdump("--disassemble", "--no-show-raw-insn", "--no-addresses", "-j", ".text", path)
        # The C runtime's start files contain a few markers regardless of our flags.
        yield "control-flow protection", len(re.findall(patterns[0], code)) > 500
        yield "stack-clash protection", re.search(patterns[1], code)


@pytest.mark.requires(OBJDUMP)
def test_hardening(artifact, pytestconfig):
    for path in pytestconfig.getoption("elf") or map(artifact, ("ginnel", "lib/libginnel.so", "lib/libginnel-memberlist.so")):
        missing = [name for name, present in checks(path, pytestconfig.getoption("stripped")) if not present]
        assert not missing, path
