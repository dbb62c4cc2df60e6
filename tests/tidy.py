#!/usr/bin/env python3
"""The style of this repository, as a test.

    tests/tidy.py [ROOT]        check the tree; one line a finding, exit 1 when there is one
    tests/tidy.py --self-test   plant each offence in a tree of its own and see that it is found

What it holds: lengths of lines, files and functions; calls that are banned, with what to use instead; that each
third-party library is included by its one adapter, and each part of a folder uses only those below it; that
no file is dead; that the files, symbols, pages and headings that the docs name are there; that the README is short, and
has the figures of the manual. It reads C++ by its own small scanner (comments and strings blanked, braces counted): no
compiler is needed, and a construct it cannot name is never reported as a function.

A line that must break a rule says so at its end: `tidy: allow NAME, reason` (in a comment).
"""
import ast
import os
import re
import sys
import tempfile
from collections.abc import Iterator

MAX_LINE, MAX_FILE, MAX_FUNCTION = 120, 800, 70
MAX_README_WORDS = 1200
INSTALLED = "/usr/share/doc/kinfs/"  # the package puts the Markdown files here

CXX = (".cc", ".h")
SOURCE = CXX + (".proto", ".py", ".cmake", ".sh", ".json", ".toml", ".js", ".css", ".html")

# name -> (pattern in code, where it applies, what to use instead)
EVERYWHERE = lambda path: path.endswith(CXX)
IN_TESTS = lambda path: path.endswith(CXX) and path.startswith("tests/")
# A mount lies below the commands, and starts two programs of the system by itself.
START_PROGRAMS = ("tests/", "daemon/cli/common/process.cc", "fs/mount/connection.cc", "fs/mount/shutdown.cc")
BANNED_CXX = {
    "sleep": (r"\b(sleep_for|sleep_until|usleep|nanosleep|sleep)\s*\(", IN_TESTS,
              "wait for a condition with a deadline"),
    "system": (r"(?<![\w.>])(?:std::)?system\s*\(", EVERYWHERE, "run_program()"),
    "exec": (r"\b(f?exec[lv]p?e?|execveat|posix_spawnp?|popen)\s*\(", lambda path: not path.startswith(START_PROGRAMS),
             "run_program() or start_program()"),
    "strcpy": (r"\b(strcpy|strcat|gets)\s*\(", EVERYWHERE, "std::string, or memcpy with a size"),
    "sprintf": (r"\bv?sprintf\s*\(", EVERYWHERE, "fmt::format"),
    "rand": (r"(?<![\w.>])(?:std::)?s?rand\s*\(", EVERYWHERE, "<random>, seeded by the caller"),
    "detach": (r"(?:\.|->)detach\s*\(\s*\)", EVERYWHERE, "a thread that its owner joins"),
    "mntent": (r"\b(setmntent|getmntent(_r)?)\s*\(", EVERYWHERE, "fs/mount/mount_table.h"),
    "put": (r"\bclient(_|\(\))?(\.|->)put\s*\(",
            lambda path: path.startswith("fs/") and path != "fs/rows/put_checks.cc", "put_checked() or RowClient"),
    "using-namespace": (r"\busing\s+namespace\s+std\b", EVERYWHERE, "std:: where it is used"),
}
BANNED_SCRIPT = {
    "pkill": (r"(?<![\w/-])(pkill|killall)\b", "kill with the pid of the process that you started"),
}
# A Python test polls in one place only.
PYTHON_SLEEP = ("sleep", r"\btime\.sleep\s*\(", "tests/e2e/lab.py", "wait_until() of tests/e2e/lab.py")

ADAPTERS = {  # start of an include -> the files that may
    "rocksdb/": {f"storage/disk/rocks_{name}" for name in (
        "store.cc", "items.cc", "items.h", "hooks.h", "options.cc", "options.h", "salvage.cc", "errors.h",
        "order.cc", "order.h", "refs.cc", "refs.h", "hints.cc", "hints.h", "patches.cc", "patches.h",
        "marks.cc", "marks.h", "past.h", "index.h", "meta.h", "guard.cc", "guard.h", "descent.h", "shrinker.h",
        "page_sums.h", "usage.h", "rows.h")} | {
            "tests/bench/block_bench.cc", "tests/storage/disk/raw_database.cc"},
    "zmq": {"cluster/net/zmq_socket.cc"},
    "fuse": {"fs/mount/fuse_call.h"},
    "openssl/": {"cluster/net/lane_cipher.cc", "storage/base/sha256.cc"},
    "xxhash.h": {"storage/base/checksum.cc", "storage/disk/raw_table.cc"},
    "lz4.h": {"storage/disk/raw_table.cc"},
    "zstd.h": {"storage/base/compression.cc"},
    "cryptopp/": {"storage/base/bytes.cc"},
    "prometheus/": {"daemon/serve/metrics.cc"},
    "zlib.h": {"daemon/serve/metrics.cc", "daemon/host/tree/git_commits.cc"},
    "gnutls/": {"daemon/serve/http/tls.cc"},
    "microhttpd.h": {"daemon/serve/http/server.cc"},
    "curl/": {"cluster/client/library/transport.cc"},
    "libmount": {"fs/mount/mount_table.cc"},
    "unicase.h": {"daemon/web/name_filter.cc"},
    "git2": {"fs/settle/text.cc", "daemon/cli/ignore/git_index.cc"},
    "systemd/": {"daemon/serve/notify.cc", "daemon/serve/machine_watch.cc", "daemon/cli/desktop/notices.cc"},
    "crypto++/": {"storage/base/bytes.cc"},
}

# The folders of daemon/cli, lowest first -> the earlier ones that they may use, besides common.
CLI_FOLDERS = {
    "common": "", "tree": "", "watch": "tree", "ignore": "tree", "local": "tree ignore", "pins": "local",
    "conflicts": "tree ignore", "history": "tree local", "import": "tree ignore local pins",
    "kv": "", "people": "kv", "export": "tree local import people", "setup": "people", "state": "", "lab": "setup",
    "help": "", "backup": "tree local history setup kv", "desktop": "tree conflicts setup",
    "clone": "tree local people setup", "share": "tree kv people setup backup",
}

# Parts of a folder -> the parts whose headers they may include. Between folders, the build holds the order.
PARTS = {
    "fs/format": {"fs/format"},
    "fs/merge": {"fs/merge", "fs/format"},
    "fs/content": {"fs/content", "fs/format"},
    "fs/rows": {"fs/rows", "fs/merge", "fs/format"},
    "fs/locks": {"fs/locks", "fs/format"},
    "fs/files": {"fs/files", "fs/locks", "fs/rows", "fs/content", "fs/merge", "fs/format"},
    "fs/git": {"fs/git"},
    "fs/mend": {"fs/mend", "fs/git", "fs/rows", "fs/content", "fs/merge", "fs/format"},
    "fs/local": {"fs/local", "fs/files", "fs/format"},
    "fs/settle": {"fs/settle", "fs/files", "fs/rows", "fs/content", "fs/merge", "fs/format"},
    "fs/past": {"fs/past", "fs/settle", "fs/files", "fs/rows", "fs/content", "fs/merge", "fs/format"},
    "fs/restore": {"fs/restore", "fs/past", "fs/settle", "fs/files", "fs/merge", "fs/format"},
    "fs/control": {"fs/control", "fs/restore", "fs/past", "fs/settle", "fs/files", "fs/format"},
    "storage/base": {"storage/base"},
    "storage/model": {"storage/model", "storage/base"},
    "daemon/base": {"daemon/base"},
    "daemon/host": {"daemon/host", "daemon/base"},
    "daemon/join": {"daemon/join", "daemon/base"},
    "daemon/find": {"daemon/find", "daemon/host", "daemon/base"},
    "daemon/serve": {"daemon/serve", "daemon/find", "daemon/host", "daemon/join", "daemon/base"},
    **{f"daemon/cli/{folder}": {f"daemon/cli/{part}" for part in (folder, "common", *uses.split())
                                if part in list(CLI_FOLDERS)[:at + 1]} | {"daemon/join", "daemon/base"}
       for at, (folder, uses) in enumerate(CLI_FOLDERS.items())},
    "daemon/web": {"daemon/web", "daemon/base"} | {f"daemon/cli/{part}" for part in (
        "common", "tree", "watch", "ignore", "local", "pins", "conflicts", "history", "desktop")},
    "cluster/client": set(),
    "cluster/core": {"cluster/core"},
    "cluster/wire": {"cluster/wire", "cluster/core"},
}

# The folders and the loose files of cluster/core, lowest first. None may include a later one.
CORE_ORDER = ("message", "planted_bug", "layout", "base", "requests",
              "ring", "disk", "backlog", "guards", "effects", "network",
              "locks", "upkeep", "leases", "rows", "members", "admission",
              "core", "node_parts", "routing", "node")

# Spelled in halves, so that this file does not hold them.
FORBIDDEN = ["TO" + "DO", "FIX" + "ME", "XX" + "X:"]


class Tree:
    """All text files below a root, read once."""

    def __init__(self, root):
        self.root, self.text, self.findings = root, {}, []
        for folder, folders, names in os.walk(root):
            folders[:] = sorted(f for f in folders if f not in (".git", ".cache", "__pycache__") and
                                not (folder == root and f.startswith("build")))
            for name in sorted(names):
                path = os.path.join(folder, name)
                # In a linked worktree .git is a file.
                if os.path.islink(path) or name == ".git" or name.endswith((".pyc", ".swp")):
                    continue
                data = open(path, "rb").read()
                if b"\0" not in data:
                    self.text[os.path.relpath(path, root)] = data.decode("utf-8", "replace")

    def report(self, path, line, rule, words):
        lines = self.text.get(path, "").split("\n")
        if line and f"tidy: allow {rule}," in lines[line - 1]:
            return
        self.findings.append((path, line, rule, words))


def is_script(path, text):
    return text.startswith("#!") and not path.endswith(".py")


def blank(text):
    """C++ with comments, string and character literals turned into spaces; lines stay where they are."""
    pattern = re.compile(r'//[^\n]*|/\*.*?\*/|R"([^()\\\s]{0,16})\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|'
                         r"(?<![0-9A-Fa-f])'(?:\\.|[^'\\\n])+'", re.S)
    return pattern.sub(lambda m: re.sub(r"[^\n]", " ", m.group()), text)


TYPE_HEAD = re.compile(r"^\s*(?:template\s*<.*>\s*)?(?:typedef\s+)?(?:class|struct|union|enum)\b", re.S)
CONTROL = re.compile(r"^\s*(?:if|for|while|switch|do|else|try|catch)\b")


def functions(text):
    """(first line, last line, name) of each function of a C++ text whose body opens outside of any function."""
    code = re.sub(r"^[ \t]*#(?:[^\n]*\\\n)*[^\n]*", lambda m: re.sub(r"[^\n]", " ", m.group()), blank(text),
                  flags=re.M)
    stack, found, start = [], [], 0  # stack of (kind, first line, name)
    for at, c in enumerate(code):
        if c == ";" and not (stack and stack[-1][0] == "function"):
            start = at + 1
        elif c == "{":
            head, inside = code[start:at], any(kind == "function" for kind, _, _ in stack)
            kind, name = "block", ""
            if not inside:
                plain = re.sub(r"operator\s*[=!<>+\-*/|&^~%\[\]()]+(?=\s*\()", "operator_", head)
                call = re.search(r"([\w:~]+)\s*\(", plain)
                if re.match(r"^\s*(?:inline\s+)?namespace\b|^\s*extern\s+\S*\s*$", plain) or TYPE_HEAD.match(plain):
                    kind = "scope"
                elif call and not re.search(r"(?<![=!<>])=(?!=)[^()]*$", plain.split("(")[0]) and \
                        not CONTROL.match(plain):
                    first = start + len(head) - len(head.lstrip())
                    kind, name, start = "function", call.group(1), first
            stack.append((kind, code.count("\n", 0, start if kind == "function" else at) + 1, name))
            start = at + 1
        elif c == "}" and stack:
            kind, first, name = stack.pop()
            if kind == "function":
                found.append((first, code.count("\n", 0, at) + 1, name))
            start = at + 1
    return found


def shell_functions(text):
    found, lines = [], text.split("\n")
    for number, line in enumerate(lines, 1):
        opened = re.match(r"^(\w+)\s*\(\)\s*\{\s*$", line)
        if opened:
            end = next((n for n, l in enumerate(lines[number:], number + 1) if l.startswith("}")), len(lines))
            found.append((number, end, opened.group(1)))
    return found


def python_functions(text):
    kinds = (ast.FunctionDef, ast.AsyncFunctionDef)
    return [(n.lineno, n.end_lineno, n.name) for n in ast.walk(ast.parse(text)) if isinstance(n, kinds)]


def check_lengths(tree):
    for path, text in tree.text.items():
        script = is_script(path, text)
        if not (path.endswith(SOURCE) or path.endswith("CMakeLists.txt") or script):
            continue
        lines = text.split("\n")
        for number, line in enumerate(lines, 1):
            if len(line) > MAX_LINE:
                tree.report(path, number, "line-length", f"{len(line)} columns, at most {MAX_LINE}: break it")
        if len(lines) - 1 > MAX_FILE:
            tree.report(path, 0, "file-length", f"{len(lines) - 1} lines, at most {MAX_FILE}: it is two files")
        scan = functions if path.endswith(CXX) else python_functions if path.endswith(".py") else \
            shell_functions if script else None
        for first, last, name in scan(text) if scan else []:
            if last - first + 1 > MAX_FUNCTION:
                tree.report(path, first, "function-length",
                            f"{name} has {last - first + 1} lines, at most {MAX_FUNCTION}: it is two functions")


def check_text(tree):
    for path, text in tree.text.items():
        if path == "LICENSE":
            continue
        for number, line in enumerate(text.split("\n"), 1):
            if line != line.rstrip():
                tree.report(path, number, "trailing-space", "white space at the end of the line")
            for word in FORBIDDEN:
                if word in line:
                    tree.report(path, number, "forbidden-word", f"'{word}': do it, or say in the manual what lacks")
        if text and not text.endswith("\n"):
            tree.report(path, text.count("\n") + 1, "final-newline", "the last line has no end")


def check_banned(tree):
    for path, text in tree.text.items():
        if path == "tests/tidy.py":
            continue
        if path.endswith(CXX):
            for number, line in enumerate(blank(text).split("\n"), 1):
                for rule, (pattern, applies, instead) in BANNED_CXX.items():
                    if applies(path) and (hit := re.search(pattern, line)):
                        tree.report(path, number, rule, f"{hit.group().strip()} is banned: use {instead}")
        elif path.endswith((".py", ".sh")) or is_script(path, text):
            for number, line in enumerate(text.split("\n"), 1):
                for rule, (pattern, instead) in BANNED_SCRIPT.items():
                    if re.search(pattern, line.split("#")[0]):
                        tree.report(path, number, rule, f"banned: use {instead}")
                rule, pattern, home, instead = PYTHON_SLEEP
                if path.endswith(".py") and path != home and re.search(pattern, line.split("#")[0]):
                    tree.report(path, number, rule, f"banned: use {instead}")


def includes(text):
    for number, line in enumerate(text.split("\n"), 1):
        if hit := re.match(r'\s*#\s*include\s*[<"]([^">]+)[">]', line):
            yield number, hit.group(1)


def check_adapters(tree):
    for path, text in tree.text.items():
        for number, header in includes(text) if path.endswith(CXX) else []:
            for prefix, homes in ADAPTERS.items():
                if header.startswith(prefix) and path not in homes:
                    tree.report(path, number, "adapter", f"<{header}> belongs to {' and '.join(sorted(homes))} alone")


def part_of(path: str) -> str:
    return "/".join(path.split("/")[:3 if path.startswith("daemon/cli/") else 2])


def check_parts(tree):
    for path, text in tree.text.items():
        part = part_of(path)
        if re.match(r"daemon/cli/\w+/", path) and part not in PARTS:
            tree.report(path, 0, "part", "its folder has no place in CLI_FOLDERS of tests/tidy.py: give it one")
        for number, header in includes(text) if path.endswith(CXX) and part in PARTS else []:
            other = part_of(header)
            ordered = ("fs/", "cluster/") if part.startswith(("fs/", "cluster/")) else part.split("/")[0] + "/"
            if header.startswith(ordered) and other not in PARTS[part]:
                tree.report(path, number, "part", f"{part} may not use {other}")


def check_core(tree: Tree) -> None:
    def place(path: str) -> str:
        return os.path.splitext(path.split("/")[2])[0] if path.startswith("cluster/core/") else ""

    for path, text in tree.text.items():
        if not (own := place(path)):
            continue
        if own not in CORE_ORDER:
            tree.report(path, 0, "part", f"{own} has no place in CORE_ORDER of tests/tidy.py: give it one")
            continue
        for number, header in includes(text):
            if place(header) in CORE_ORDER[CORE_ORDER.index(own) + 1:]:
                tree.report(path, number, "part", f"{own} may not use {place(header)}, which comes later")


def check_dead(tree):
    included = {h for p, t in tree.text.items() if p.endswith(CXX) for _, h in includes(t)}
    for path in tree.text:
        folder, name = os.path.split(path)
        stem = re.sub(r"\.(cc|proto|py)$", "", name)
        if path.endswith(".h"):
            if not any(path == h or path.endswith("/" + h) for h in included):
                tree.report(path, 0, "dead-file", "nobody includes it: remove it")
        elif path.endswith((".cc", ".proto")) or (path.endswith(".py") and path.startswith("tests/e2e/")):
            words, at = "", folder
            while True:  # the lists of this folder and of those above it
                words += tree.text.get(os.path.join(at, "CMakeLists.txt"), "")
                if not at:
                    break
                at = os.path.dirname(at)
            names = {name, stem, re.sub(r"_test$", "", stem)}
            # Or another folder's list, which names this folder with it.
            elsewhere = os.path.join(os.path.basename(folder), name)
            if any(p.endswith("CMakeLists.txt") and elsewhere in t for p, t in tree.text.items()):
                continue
            if path in tree.text.get("tests/run", ""):
                continue
            imported = path.endswith(".py") and any(
                re.search(rf"^\s*(?:from|import)\s+{re.escape(stem)}\b", t, re.M)
                for p, t in tree.text.items() if p.endswith(".py") and p != path)
            if not imported and not any(re.search(rf"(?<![\w.]){re.escape(n)}(?![\w.])", words) for n in names):
                tree.report(path, 0, "dead-file", "no CMakeLists.txt names it: add it there or remove it")


class Names:
    """The names that the source has, for the docs to be checked against."""

    def __init__(self, tree: Tree) -> None:
        self.cxx = "\n".join(text for path, text in tree.text.items() if path.endswith(CXX))
        others = [text for path, text in tree.text.items()
                  if path.endswith((".proto", ".py", ".json", "CMakeLists.txt")) and path != "tests/tidy.py"]
        self.words = set(re.findall(r"\w+", "\n".join([self.cxx, *others])))
        self.headers = [blank(text) for path, text in tree.text.items() if path.endswith(".h")]

    def bodies(self, scope: str) -> Iterator[str]:
        """The code between the braces of each type or namespace of this name in a header."""
        head = re.compile(rf"\b(?:class|struct|enum|namespace) (?:\w+::)*{scope}\b[^;(){{]*\{{")
        for code, match in ((code, match) for code in self.headers if scope in code for match in head.finditer(code)):
            depth = 0
            for brace in re.finditer(r"[{}]", code[match.end() - 1:]):
                depth += 1 if brace.group() == "{" else -1
                if depth == 0:
                    yield code[match.end():match.end() + brace.start()]
                    break

    def has(self, name: str) -> bool:
        """`name` is like `f()`, `Type` or `Type::f()`. A member must belong to its type, and be a function if so."""
        parts = re.findall(r"\w+", name)
        if not self.words.issuperset(parts):
            return False
        if "::" not in name:
            return True
        member = parts[-1] + (r"\(" if name.endswith("()") else r"\b")
        return bool(re.search(f"{parts[-2]}::{member}", self.cxx)) or \
            any(re.search(rf"\b{member}", body) for body in self.bodies(parts[-2]))


def exists(tree: Tree, path: str) -> bool:
    return os.path.exists(os.path.join(tree.root, path))


def check_mention(tree: Tree, path: str, number: int, name: str) -> None:
    """Reports `name` if it looks like a path in the repository, and is none. NAME stands for any name."""
    top, slash, _ = name.partition("/")
    if slash and top not in ("", ".", "..", "build") and "NAME" not in name and exists(tree, top) and \
            not exists(tree, name):
        tree.report(path, number, "manual", f"there is no file {name}")


def check_manual(tree: Tree) -> None:
    """The pages and files that the manual pages name exist, and in section 7 the symbols too."""
    names = Names(tree)
    for path, text in tree.text.items():
        for number, line in enumerate(text.split("\n"), 1) if re.fullmatch(r"man/[^/]+\.\d", path) else []:
            if not line.startswith("."):
                continue
            for name, section in re.findall(r"(?:^\.|\s)Xr\s+(\S*kinfs\S*)\s+(\d)", line):
                if f"man/{name}.{section}" not in tree.text:
                    tree.report(path, number, "manual", f"there is no page {name}({section})")
            for macro, rest in re.findall(r"(?:^\.|\s)(Fn|Vt|Va|Pa)\s+((?:\"[^\"]*\"|\S+))", line):
                name = rest.strip('"').rstrip(".,;:)")
                if macro != "Pa":
                    if path.endswith(".7") and not names.has(name):
                        tree.report(path, number, "manual", f"nothing in the code is called {name}")
                elif name.startswith(INSTALLED) and name.endswith(".md"):
                    if name.removeprefix(INSTALLED) not in tree.text:
                        tree.report(path, number, "manual", f"the package has no file {name}")
                else:
                    check_mention(tree, path, number, name)


def prose(text: str) -> Iterator[tuple[int, str]]:
    """The numbered lines of a Markdown text that are outside of fenced blocks."""
    fenced = False
    for number, line in enumerate(text.split("\n"), 1):
        if line.lstrip().startswith("```"):
            fenced = not fenced
        elif not fenced:
            yield number, line


def anchors(text: str) -> set[str]:
    """The anchors of the headings of a Markdown text. A repeated heading gets -1, -2 and so on."""
    found = [re.sub(r"[^\w -]", "", line.lstrip("# ").lower()).replace(" ", "-")
             for _, line in prose(text) if line.startswith("#")]
    return {f"{name}-{found[:at].count(name)}" if name in found[:at] else name for at, name in enumerate(found)}


def check_markdown(tree: Tree) -> None:
    """The links of the Markdown files lead somewhere, and the files and symbols in their backticks exist."""
    names = Names(tree)
    for path, text in tree.text.items():
        for number, line in prose(text) if path.endswith(".md") else []:
            for file, anchor in re.findall(r"\]\((?!\w+:)([^)#]*)#?([^)]*)\)", line):
                target = os.path.normpath(os.path.join(os.path.dirname(path), file)) if file else path
                if not exists(tree, target):
                    tree.report(path, number, "link", f"there is no file {target}")
                elif anchor and anchor not in anchors(tree.text.get(target, "")):
                    tree.report(path, number, "link", f"{target} has no heading #{anchor}")
            for code in re.findall(r"`([^`]+)`", line):
                if not re.fullmatch(r"\w+(::\w+)*(\(\))?", code):
                    for word in code.split():
                        check_mention(tree, path, number, word)
                elif not names.has(code):
                    tree.report(path, number, "manual", f"nothing in the code is called {code}")


def check_readme(tree: Tree) -> None:
    """The README is short. Its speed table has the figures of the manual, and the worst row beside GlusterFS."""
    readme, page = tree.text.get("README.md", ""), tree.text.get("man/kinfs-performance.7", "")
    if (words := len(readme.split())) > MAX_README_WORDS:
        tree.report("README.md", 0, "readme-length", f"{words} words, at most {MAX_README_WORDS}: move some to man/")
    results = re.findall(r"\.It (\S+)(.*)", page.split("\n.El")[0])
    measured = {name: figures for name, cells in results if (figures := re.findall(r" Ta ([\d.]+)", cells))}
    heading = ""
    for number, line in enumerate(readme.split("\n"), 1):
        heading = line if line.startswith("#") else heading
        if heading != "## Speed":
            continue
        figures, name = re.findall(r"\| ([\d.]+)", line), "".join(re.findall(r"`(.+?)`", line))
        if measured.get(name, [])[:len(figures)] != figures:
            tree.report("README.md", number, "speed", f"kinfs-performance(7) has other figures for `{name}`")
        for ratio in re.findall(r"([\d.]+) times", line):
            if ratio not in page.split(".Sh RESULTS")[0].split():
                tree.report("README.md", number, "speed", f"the summary of kinfs-performance(7) has no ratio {ratio}")
    worst = min(measured, key=lambda name: float(measured[name][0]) / float(measured[name][2]), default=None)
    if worst and f"`{worst}`" not in readme:
        tree.report("README.md", 0, "speed", f"the table lacks the worst row, `{worst}`")


CHECKS = (check_lengths, check_text, check_banned, check_adapters, check_parts, check_core, check_dead, check_manual,
          check_markdown, check_readme)


def findings_of(root):
    tree = Tree(root)
    for check in CHECKS:
        check(tree)
    return sorted(tree.findings)


# --- the test of the test ---

CLEAN = {
    "storage/CMakeLists.txt": "add_library(s a.cc)\n",
    "storage/a.h": "#pragma once\nstruct H {\n  int size{};\n  void run() {}\n};\nint f();\n",
    "storage/a.cc": '#include "storage/a.h"\n\n// system("x") in a comment; sleep_for(1)\nconst char* k = "rand()";\n'
                    "struct S {\n  void detach();\n};\nint f() { return 1'000; }\n",
    "fs/CMakeLists.txt": "add_library(f format/k.cc)\n",
    "fs/format/k.cc": "int k;\n",
    "cluster/CMakeLists.txt": "add_library(c core/node.cc core/loose.cc core/upkeep/u.cc core/other/u.cc)\n",
    "cluster/core/node.cc": '#include "cluster/core/message.h"\n#include "cluster/core/rows/put.h"\n',
    "cluster/core/message.h": "struct M;\n",
    "cluster/core/upkeep/u.cc": '#include "cluster/core/ring/peers.h"\n',
    "daemon/CMakeLists.txt": "add_library(d cli/local/l.cc cli/other/l.cc)\n",
    "daemon/cli/local/l.cc": '#include "daemon/cli/tree/open_path.h"\n',
    "tests/e2e/CMakeLists.txt": "add_test(NAME t COMMAND t.py)\n",
    "tests/e2e/t.py": "def untar():\n    return 1\n",
    "man/kinfs.7": f".Dd today\n.Fn f\n.Pa storage/a.cc\n.Pa {INSTALLED}man/internals/a.md\n",
    "man/internals/a.md": "# The part\n# The part\n```\n# no heading, `gone`\n```\n[again](#the-part-1) "
                          "[page](../kinfs.7) `f()` `H::run()` `H::size` `storage/a.cc` `tests/e2e/NAME.py`\n",
    "man/kinfs-performance.7": ".It untar Ta 5 Ta 9.5 Ta 20\n",
    "README.md": "## Speed\n| unpack (`untar`) | 5 files/s | 9.5 files/s |\n",
}


def long_function(head):
    return head + " {\n" + "  x();\n" * 70 + "}\n"


PLANTS = [  # rule, path, text added (or a function of the old text)
    ("line-length", "storage/a.cc", "// " + "x" * 120 + "\n"),
    ("file-length", "storage/a.cc", "int v;\n" * 800),
    ("function-length", "storage/a.cc", long_function("int S::g(int a, int b) const")),
    ("function-length", "storage/a.cc", long_function("namespace n {\nclass C {\n  C() : a_{1}, b_(2)") + "};\n}\n"),
    ("function-length", "storage/a.cc", long_function("template <class T>\nbool operator==(const T& a, const T& b)")),
    ("function-length", "storage/a.cc", long_function("TEST(Suite, name)")),
    ("function-length", "tests/e2e/t.py", "def g():\n" + "    f()\n" * 70),
    ("function-length", "tests/go.sh", "#!/bin/bash\ngo() {\n" + "  x\n" * 70 + "}\n"),
    ("trailing-space", "storage/a.cc", "int v; \n"),
    ("final-newline", "storage/a.cc", "int v;"),
    ("system", "storage/a.cc", 'int g() { return std::system("x"); }\n'),
    ("exec", "daemon/cli/local/l.cc", 'void g() { ::execl("/bin/sh", "sh", nullptr); }\n'),
    ("exec", "storage/a.cc", 'void g() { popen("x", "r"); }\n'),
    ("strcpy", "storage/a.cc", "void g(char* a) { strcpy(a, a); }\n"),
    ("sprintf", "storage/a.cc", 'void g(char* a) { sprintf(a, "x"); }\n'),
    ("rand", "storage/a.cc", "int g() { return rand(); }\n"),
    ("detach", "storage/a.cc", "void g(T t) { t.detach(); }\n"),
    ("mntent", "storage/a.cc", "void g(FILE* f) { getmntent(f); }\n"),
    ("put", "fs/format/k.cc", "void g(T client) { client.put(); }\n"),
    ("using-namespace", "storage/a.cc", "using namespace std;\n"),
    ("sleep", "tests/b_test.cc", "void g() { std::this_thread::sleep_for(t); }\n"),
    ("sleep", "tests/e2e/t.py", "time.sleep(1)\n"),
    ("pkill", "tests/e2e/t.py", "run(['pkill', 'x'])\n"),
    ("pkill", "packaging/quick", "#!/bin/bash\nkillall kinfsd\n"),
    ("adapter", "storage/a.cc", "#include <rocksdb/db.h>\n"),
    ("adapter", "storage/a.cc", "#include <zmq.hpp>\n"),
    ("adapter", "storage/a.cc", "#include <fuse3/fuse_lowlevel.h>\n"),
    ("adapter", "storage/a.cc", "#include <cryptopp/sha.h>\n"),
    ("part", "daemon/cli/local/l.cc", '#include "daemon/cli/import/import.h"\n'),
    ("part", "daemon/cli/other/l.cc", "int l;\n"),
    ("part", "fs/format/k.cc", '#include "fs/files/lookup.h"\n'),
    ("part", "fs/format/k.cc", '#include "cluster/core/node.h"\n'),
    ("part", "cluster/core/upkeep/u.cc", '#include "cluster/core/rows/put.h"\n'),
    ("part", "cluster/core/upkeep/u.cc", '#include "cluster/core/core.h"\n'),
    ("part", "cluster/core/message.h", '#include "cluster/core/ring/peers.h"\n'),
    ("part", "cluster/core/loose.cc", "int u;\n"),
    ("part", "cluster/core/other/u.cc", "int u;\n"),
    ("dead-file", "storage/b.cc", "int v;\n"),
    ("dead-file", "storage/b.h", "int v;\n"),
    ("dead-file", "tests/e2e/u.py", "pass\n"),
    ("manual", "man/kinfs.7", ".Fn gone\n"),
    ("manual", "man/kinfs.7", "text\n.Pa storage/gone.cc .\n"),
    ("manual", "man/kinfsd.8", ".It Xr kinfs-gone 7 ,\n"),
    ("manual", "man/kinfsd.8", f".Pa {INSTALLED}man/internals/gone.md\n"),
    ("manual", "man/internals/a.md", "`Gone`\n"),
    ("manual", "man/internals/a.md", "`gone()`\n"),
    ("manual", "man/internals/a.md", "`H::f()`\n"),
    ("manual", "man/internals/a.md", "`H::size()`\n"),
    ("manual", "man/internals/a.md", "`storage/gone.cc`\n"),
    ("manual", "CONTRIBUTING.md", "`tests/gone --long`\n"),
    ("link", "man/internals/a.md", "[b](b.md)\n"),
    ("link", "man/internals/a.md", "[third](#the-part-2)\n"),
    ("link", "man/internals/a.md", "[fenced](#no-heading)\n"),
    ("link", "README.md", "[a](man/internals/a.md#gone)\n"),
    ("readme-length", "README.md", "word\n" * MAX_README_WORDS),
    ("speed", "README.md", "It reaches 0.5 times the rate.\n"),
    ("speed", "README.md", "| unpack (`untar`) | 5 files/s | 9 files/s |\n"),
    ("speed", "README.md", "| unpack | 5 files/s | 9.5 files/s |\n"),
] + [("forbidden-word", "README.md", f"See {word} there.\n") for word in FORBIDDEN]


def self_test():
    def findings_with(changes):
        with tempfile.TemporaryDirectory() as root:
            for path, text in {**CLEAN, **changes}.items():
                os.makedirs(os.path.dirname(os.path.join(root, path)) or root, exist_ok=True)
                with open(os.path.join(root, path), "w") as out:
                    out.write(text)
            return findings_of(root)

    failures = []
    if clean := findings_with({}):
        failures.append(f"the clean tree is not: {clean}")
    for rule, path, text in PLANTS:
        changes = {path: CLEAN.get(path, "") + text}
        if path == "tests/b_test.cc":
            changes["tests/CMakeLists.txt"] = "add_executable(b_test b_test.cc)\n"
        got = findings_with(changes)
        if {r for _, _, r, _ in got} != {rule} or {p for p, _, _, _ in got} != {path}:
            failures.append(f"planted {rule} in {path}: {text[:40]!r}, found {got}")
    worse = {"man/kinfs-performance.7": CLEAN["man/kinfs-performance.7"] + ".It save Ta 1 Ta 9 Ta 20\n"}
    if [rule for _, _, rule, _ in findings_with(worse)] != ["speed"]:
        failures.append("a README without the worst row was not reported")
    allowed = "void g(T t) { t.detach(); }  // tidy: allow detach, the test of the test\n"
    if got := findings_with({"storage/a.cc": CLEAN["storage/a.cc"] + allowed}):
        failures.append(f"an allowed line was reported: {got}")
    for failure in failures:
        print("tidy: self-test:", failure)
    print(f"tidy: self-test: {len(PLANTS)} offences planted, {len(failures)} failures")
    return 1 if failures else 0


def main(arguments):
    if arguments == ["--self-test"]:
        return self_test()
    if len(arguments) > 1 or (arguments and arguments[0].startswith("-")):
        print("usage: tests/tidy.py [--self-test | ROOT]", file=sys.stderr)
        return 2
    root = arguments[0] if arguments else os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    findings = findings_of(root)
    for path, line, rule, words in findings:
        print(f"{path}:{line}: {rule}: {words}" if line else f"{path}: {rule}: {words}")
    print(f"tidy: {len(findings)} finding{'s' if len(findings) != 1 else ''}")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
