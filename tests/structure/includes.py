#!/usr/bin/env python3
"""Checks that the #include lines of the tree form the layers of the design, and nothing else.

    includes.py ROOT

Rules: a quoted include is written from the root, names a file that exists (or one that the build
generates from a grammar), and goes from a folder to one listed in ALLOWED and INSIDE. A header
*_priv.h is for its own folder and that folder's unit tests. The system headers in SYSTEM are for
the folders listed beside them. Afterwards the script plants one violation of each rule in a scratch
tree and fails unless each is found.
"""
import os
import re
import sys
import tempfile

BASE = ["cql/base"]
TYPES = BASE + ["cql/types"]
FUNC = TYPES + ["cql/func"]
ITEM = TYPES + ["cql/item"]
SCHEMA = ITEM + ["cql/schema"]
DATA = SCHEMA + ["cql/data"]
LANG = BASE + ["cql/lang"]
WIRE = TYPES + ["cql/wire"]
TLS = BASE + ["cql/tls"]
ACCESS = SCHEMA + ["cql/access"]
PLAN = DATA + ["cql/access", "cql/func", "cql/lang", "cql/plan"]
SSTABLE = DATA + ["cql/lang", "cql/wire", "cql/sstable"]
LOG, MEMORY, BLOCKS = (DATA + [f"storage/{name}"] for name in ("log", "memory", "blocks"))
KV = BLOCKS + ["storage/kv"]
LEVEL = KV + ["storage/level"]
STORAGE = LOG + MEMORY + LEVEL + ["storage"]
REPAIR = STORAGE + ["repair"]
CLUSTER = DATA + ["cql/access", "server/cluster"]
MESSAGE = CLUSTER + ["server/message"]
COORD = MESSAGE + ["cql/sstable", "repair", "server/coord"]
# The executor knows no envelopes, opcodes or streams.
EXECUTE = PLAN + MESSAGE + ["server/coord", "server/execute", "cql/wire/notation.h",
                            "cql/wire/params.h", "cql/wire/query_record.h"]
SESSION = EXECUTE + ["cql/wire", "server/session"]
INTERNODE = COORD + ["server/internode"]
HTTP = BASE + ["server/http"]
DYNAMODB = EXECUTE + HTTP + ["server/dynamodb"]
SHARD = SESSION + DYNAMODB + REPAIR + ["server/shard"]
CONTROL = SHARD + ["server/control"]
PARTS = SHARD + ["server/parts"]
VIEWS = SHARD + ["server/views"]
NODE = CONTROL + PARTS + VIEWS + ["server/internode", "server/node"]
PAXOS = NODE + ["server/paxos"]
REPAIRER = PAXOS + ["server/repairer"]
ADMIN = NODE + HTTP + ["server/admin"]
OS = BASE + ["server/os"]
OBJECTS = TYPES + OS + ["server/objects", "server/http/sigv4.h"]
CONFIG = REPAIRER + OS + ["server/config", "server/objects/s3_options.h"]
RUN = ADMIN + OBJECTS + ["server/repairer", "server/config", "server/run", "cql/tls", "cql/sstable"]
OPTIONS = BASE + ["client/options"]
CONNECTION = WIRE + ["client/connection"]
CLIENT_IO = CONNECTION + ["client/io"]
FORMAT = DATA + ["cql/wire", "client/format"]
EDIT = TYPES + ["cql/lang", "client/edit"]
COPY = DATA + ["cql/wire", "client/format", "client/copy"]
CLIENT = CLIENT_IO + FORMAT + EDIT + COPY + OPTIONS

# folder → the folders whose headers it may include, and single headers of other folders
ALLOWED = {
    "cql/base": BASE,
    "cql/types": TYPES,
    "cql/func": FUNC,
    "cql/item": ITEM,
    "cql/schema": SCHEMA,
    "cql/data": DATA,
    "cql/lang": LANG,
    "cql/wire": WIRE,
    "cql/tls": TLS,
    "cql/access": ACCESS,
    "cql/plan": PLAN,
    "cql/sstable": SSTABLE,
    "storage/log": LOG,
    "storage/memory": MEMORY,
    "storage/blocks": BLOCKS,
    "storage/kv": KV,
    "storage/level": LEVEL,
    "storage": STORAGE,  # with jobs/ and index/, which are parts of the store
    "repair": REPAIR,
    "server/cluster": CLUSTER,
    "server/message": MESSAGE,
    "server/coord": COORD,
    "server/internode": INTERNODE,
    "server/execute": EXECUTE,
    "server/session": SESSION,
    "server/shard": SHARD,
    "server/control": CONTROL,
    "server/parts": PARTS,
    "server/views": VIEWS,
    "server/node": NODE,
    "server/paxos": PAXOS,
    "server/repairer": REPAIRER,
    "server/http": HTTP,
    "server/dynamodb": DYNAMODB,
    "server/admin": ADMIN,
    "server/os": OS,
    "server/objects": OBJECTS,
    "server/config": CONFIG,
    "server/run": RUN,
    "client/options": OPTIONS,
    "client/connection": CONNECTION,
    "client/io": CLIENT_IO,
    "client/format": FORMAT,
    "client/edit": EDIT,
    "client/copy": COPY,
    "client/shell": CLIENT + ["client/shell"],
    "tools/cluster": CLIENT_IO + DATA + TLS + OPTIONS + ["tools/cluster"],
    "tools/echo": WIRE + ["tools/echo"],
    "tools/migrate": CLIENT + SSTABLE + OBJECTS + ["client/shell", "tools/migrate"],
    "tools/nodetool": OPTIONS + ["tools/nodetool"],
    "tools/pod": OPTIONS + OS + ["tools/nodetool", "tools/pod"],
    "tools/stress": CLIENT_IO + DATA + OPTIONS + ["tools/stress"],
    "tools/watching": ["tools/watching"],
}
# Folders of one layer → the other folders of that layer whose headers they may include. "" is the
# layer's own folder.
INSIDE = {
    "cql/plan": {"": ["read", "write", "ddl", "access"], "read": [""], "write": ["", "read"],
                 "ddl": ["", "write"], "access": ["", "write", "ddl"]},
    "cql/schema": {"": ["options", "describe", "change"], "options": [""], "describe": [""],
                   "change": ["", "options", "describe"]},
    "server/cluster": {"ring": [], "": ["ring"], "gossip": [""], "metadata": ["", "ring"]},
}
# Folders that belong to a layer elsewhere.
BELONGS_TO = {"server/backup/commands": "server/admin", "server/backup/rows": "server/parts",
              "server/backup/documents": "server/admin",
              "server/backup/files": "server/run"}
# Layers whose private headers are for all of their folders.
SHARE_PRIVATE = {"storage", "cql/plan", "cql/schema", "server/admin", "server/parts"}
# Lists that are data, not code: whoever prints names (DESCRIBE) quotes by the keywords, what
# watches nodes is made of what they tell, what changes an option is made of its row, and
# completion offers levels, functions, table options and the topics of HELP.
ANYONE = {"cql/lang/keywords.def", "server/admin/metrics/metrics.def",
          "server/admin/health/health.def", "storage/table_counters.def",
          "server/config/options.def", "server/shard/settings.def", "cql/data/consistency.def",
          "cql/func/names.def", "client/shell/help.def", "client/shell/help_cql.def",
          "cql/schema/options/table_options.def"}

# system header → the only files that may include it (regular expressions over paths)
IO = r"^(server/(run|config|os|objects|backup/files)/|client/io/|client/shell/|tools/)"
FILES = IO + r"|^storage/(log/disk|kv/)|^cql/sstable/files"
SYSTEM = {
    "ev.h": IO,
    "pthread.h": IO,
    "threads.h": IO,
    "sys/socket.h": IO,
    "sys/epoll.h": IO,
    "netinet/tcp.h": IO,
    "netdb.h": IO,
    "poll.h": IO,
    "signal.h": IO,
    "openssl/ssl.h": IO,
    "lmdb.h": r"^storage/kv/",
    "fcntl.h": FILES,
    "unistd.h": FILES,
    "sys/stat.h": FILES,
    "sys/mman.h": r"^(server/run/|storage/(log/disk|kv/)|cql/base/)",
    "sys/time.h": IO,
}

SOURCE = re.compile(r"\.(c|h|re|y|def)$")
QUOTED = re.compile(r'^\s*#\s*include\s+"([^"]+)"')
ANGLED = re.compile(r"^\s*#\s*include\s+<([^>]+)>")
TOP = ["cql", "storage", "repair", "server", "client", "tools"]


def sources(root):
    for top in TOP + ["tests"]:
        for folder, dirs, files in os.walk(os.path.join(root, top)):
            dirs[:] = [d for d in dirs if not d.startswith(".") and d != "node_modules"]
            for name in sorted(files):
                if SOURCE.search(name):
                    yield os.path.relpath(os.path.join(folder, name), root)


def layer(path):
    """The folder of ALLOWED that a path belongs to, or None."""
    folder = os.path.dirname(path)
    parts = BELONGS_TO.get(folder, folder).split("/")
    for n in (2, 1):
        if "/".join(parts[:n]) in ALLOWED:
            return "/".join(parts[:n])
    return None


def exists(root, target):
    stem = os.path.join(root, os.path.splitext(target)[0])
    return os.path.exists(os.path.join(root, target)) or (
        target.endswith(".h") and os.path.exists(stem + ".y"))


def quoted_problem(root, path, target):
    if not exists(root, target):
        return f'"{target}" is not a file of the tree; includes are written from the root'
    if target.endswith("_priv.h"):
        folder = os.path.dirname(target)
        tests = ["tests/unit/" + name for name in folder.split("/")]
        is_inside = os.path.dirname(path) == folder or layer(path) == layer(target) in SHARE_PRIVATE
        if not is_inside and os.path.dirname(path) not in tests:
            return f'"{target}" is private to {folder} and its unit tests'
    if path.startswith("tests/") or target in ANYONE:
        return None
    here, there = layer(path), layer(target)
    if here is None:
        return "is in a folder that ALLOWED does not know"
    if there not in ALLOWED[here] and target not in ALLOWED[here]:
        return f'{here} may not include "{target}"'
    if here == there and here in INSIDE:
        own, other = (os.path.dirname(p)[len(here) + 1:] for p in (path, target))
        if own != other and other not in INSIDE[here].get(own, []):
            return f'{os.path.dirname(path)} may not include "{target}"'
    return None


def problems(root):
    found = []
    for path in sources(root):
        with open(os.path.join(root, path), encoding="utf-8") as f:
            for number, line in enumerate(f, 1):
                problem = None
                if m := QUOTED.match(line):
                    problem = quoted_problem(root, path, m.group(1))
                elif (m := ANGLED.match(line)) and not path.startswith("tests/"):
                    allowed = SYSTEM.get(m.group(1))
                    if allowed and not re.search(allowed, path):
                        problem = f"<{m.group(1)}> is only for {allowed}"
                if problem:
                    found.append(f"{path}:{number}: {problem}")
    return found


def cycles():
    """The table itself must be acyclic: no two folders may include each other."""
    return [f"{a} and {b} may include each other" for a in ALLOWED for b in ALLOWED[a]
            if a < b and a in ALLOWED.get(b, [])]


PLANTED = {
    "cql/base/a.c": '#include "cql/types/t.h"\n',          # upwards
    "cql/lang/a.c": '#include "cql/types/t.h"\n',          # lang sees base only
    "storage/a.c": '#include "server/run/r.h"\n',          # upwards
    "client/io/a.c": '#include "cql/plan/p.h"\n',             # the client has no plan
    "cql/types/b.c": '#include "t.h"\n',                   # not from the root
    "cql/data/c.c": '  #  include "cql/types/x_priv.h"\n',  # private to another folder
    "server/coord/d.c": "#include <ev.h>\n",               # I/O in a machine
    "storage/log/a.c": '#include "storage/s.h"\n',         # the log knows no store
    "cql/plan/read/a.c": '#include "cql/plan/write/w.h"\n',  # reads know no writes
    "server/execute/a.c": '#include "cql/wire/envelope.h"\n',  # the executor knows no protocol
    "server/backup/rows/a.c": '#include "server/run/r.h"\n',  # a part knows no driver
    "storage/log.c": "#include <lmdb.h>\n",                # lmdb outside kv
}
PLANTED_FINE = {
    "cql/types/t.h": '#include "cql/base/b.h"\n',
    "cql/types/x_priv.h": "",
    "cql/base/b.h": "#include <stdint.h>\n",
    "cql/plan/p.h": '#include "cql/lang/grammar.h"\n',
    "cql/plan/write/w.h": '#include "cql/plan/p.h"\n',
    "cql/wire/envelope.h": "",
    "cql/wire/params.h": "",
    "server/execute/e.c": '#include "cql/wire/params.h"\n',
    "storage/s.h": "",
    "cql/lang/grammar.y": "",
    "cql/lang/keywords.def": "",
    "cql/schema/s.c": '#include "cql/lang/keywords.def"\n',
    "server/run/r.h": "#include <ev.h>\n",
    "storage/kv/kv_lmdb.c": "#include <lmdb.h>\n",
    "tests/unit/types/test_x.c": '#include "cql/types/x_priv.h"\n',
}


def prove():
    with tempfile.TemporaryDirectory() as root:
        for path, text in {**PLANTED, **PLANTED_FINE}.items():
            os.makedirs(os.path.join(root, os.path.dirname(path)), exist_ok=True)
            with open(os.path.join(root, path), "w", encoding="utf-8") as f:
                f.write(text)
        found = {line.split(":")[0] for line in problems(root)}
    return found == set(PLANTED), sorted(found ^ set(PLANTED))


def main():
    proved, difference = prove()
    if not proved:
        sys.exit(f"the check does not tell planted violations from good files: {difference}")
    found = cycles() + problems(sys.argv[1])
    checked = sum(1 for _ in sources(sys.argv[1]))
    if not checked:
        sys.exit("no source file was found")
    for line in found:
        print(line)
    print(f"{checked} files, {len(found)} violations, {len(PLANTED)} planted ones found")
    sys.exit(bool(found))


main()
