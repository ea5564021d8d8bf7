"""Checks that all code uses the clocks, timers, threads and random numbers of common/runtime, because the simulator
cannot control others. Also finds code that parses the text of errors, marks of unfinished work, and long files."""

import re
from fnmatch import fnmatch

from source_text import CODE_ENDINGS, Finding, blanked, files, line_of, read

RUNTIME = ["common/runtime/*", "common/sim/*", "tests/unit/common/runtime/*", "tests/unit/common/sim/*"]
# A thread with its own descriptors cannot return to a pool. The second file needs a server for such a thread.
APART = ["fs/fuse/run_apart.cc", "fs/mount/gate/gate_kernel.cc"]
# Tests of thread-safe code need threads. Logging uses one, so that no code waits for the log file.
THREADS = ["common/runtime/*", "common/sim/*", "common/base/log_file.*", "tests/unit/common/*", "bench/*",
           "tests/unit/master/access/judge_threads_test.cc"]
RANDOMNESS = ["common/runtime/*", "common/sim/*", "common/base/random.cc"]
# These programs only make blocking calls on a mount, like any other program. They have no event loop, and never run in
# the simulator.
ON_A_MOUNT = ["fs/csi/*", "tests/kubernetes/*", "fs/cli/cmd_snapshot*.cc", "fs/cli/cmd_trash.cc", "fs/cli/cmd_watch.cc",
              "fs/cli/time_options.cc", "fs/admin/changes/change_watch.cc", "fs/admin/files/warm.cc"] + [
    f"fs/admin/trees/{name}.cc" for name in ("mounted_directory", "quotas", "snapshot_diff", "snapshots", "trash_restore")]
# Compares with the times that systemd reports.
BESIDE_SYSTEMD = ["fs/admin/setup/systemd_unit.cc"]

# Pattern in code without comments and literals -> reason, and the files that may use it.
RAW_SEAMS = [
    (r"\basio\s*::\s*(?:steady|system|high_resolution|deadline|basic_waitable)_timer\b",
     "a raw timer: use the Clock of common/runtime", RUNTIME),
    (r"\b(?:steady|system|high_resolution|utc|file)_clock\b",
     "a raw clock: use the Clock of common/runtime", RUNTIME + ON_A_MOUNT + ["bench/*", "common/base/log.cc"]),
    (r"\b(?:clock_gettime|gettimeofday|std\s*::\s*time|timerfd_create)\s*\(",
     "a raw clock: use the Clock of common/runtime", RUNTIME + ON_A_MOUNT + BESIDE_SYSTEMD + ["bench/*"]),
    (r"\bstd\s*::\s*(?:jthread|thread|async)\b(?!\s*::\s*(?:id|hardware_concurrency))|\bpthread_create\b",
     "a raw thread: use the pools of common/runtime", THREADS + ON_A_MOUNT + APART),
    (r"\b(?:random_device|getrandom|getentropy|RAND_bytes|arc4random)\b|\bs?rand\s*\(",
     "raw randomness: use the Random that is passed in", RANDOMNESS),
    (r"\bthis_thread\s*::\s*sleep_\w+|\b(?:usleep|nanosleep|clock_nanosleep)\s*\(|(?<!\w)::\s*sleep\s*\(",
     "a sleep: if code or a test wants to sleep, a seam is missing",
     ["common/runtime/*", "bench/disks/disk_server.cc", "fs/mount/gate/gate_kernel.cc", *ON_A_MOUNT]),
]

# The event loop of a mount must not wait for anything that a program using this mount can block. Any path may lead into
# the mount. Reading much of /proc waits for locks of the process that it describes. The reader of standard error may
# first have to write to the mount.
MOUNT_FOLDERS = ["fs/mount/*", "fs/fuse/*", "fs/client/*"]
HELD_UP_BY_CALLERS = re.compile(
    r"\b(?:std\s*::\s*)?(?:[io]?fstream|filebuf)\b(?!\s*>)|\bf(?:re)?open\s*\("
    r"|(?<![\w>])::\s*(?:open|openat|creat|stat|lstat|fstatat|statx|access|faccessat|readlink|unlink|rename|mkdir|opendir"
    r"|chdir|mount|umount|umount2|statfs|statvfs|realpath)\s*\("
    r"|\bstd\s*::\s*filesystem\b"
    r"|\b(?:getaddrinfo|getnameinfo|gethostby\w+|getpw\w+|getgr(?:nam|gid|ouplist)\w*|initgroups)\s*\("
    r"|\b(?:posix_spawnp?|popen|waitpid|waitid)\s*\(|\bstd\s*::\s*system\s*\("
    r"|\bstd\s*::\s*c(?:err|log|out)\b|\bfprintf\s*\(\s*stderr\b|\bperror\s*\("
    r"|\bdisk\s*\(\)\s*\.|\b(?:read|write)_file\s*\(")
# Files that may do so, and why this is safe.
OFF_THE_LOOP = {
    "fs/fuse/callers/proc_file.cc": "the one place that looks at callers: files of /proc that take no lock which they may hold",
    "fs/mount/kernel_connection.cc": "files of /sys, and what a PinnedMount does",
    "fs/fuse/kernel_mount.cc": "the kernel's list of mounts; what may wait runs on a pool",
    "fs/mount/cache_folder.cc": "before there is a mount, and on the threads of the disk cache",
    "fs/mount/process_id.cc": "of this process and its parent; else for commands",
    "fs/mount/mount_outcome.cc": "only a command uses paths",
    "fs/mount/mount_registry.cc": "for commands, and on the thread of RunFiles",
    "fs/mount/run_mount.cc": "before there is a mount, or when its loop has ended",
    "fs/mount/user_mount.cc": "before there is a mount",
    "fs/mount/inherited_files.cc": "before there is a mount, in the watchdog, and for commands",
    "fs/mount/gate/gate_kernel.cc": "before there is a mount, on a pool",
    "fs/mount/gate/gate_loop.cc": "before there is a mount, and only devices and private filesystems",
    "fs/mount/gate/gate_place.cc": "this process's own files in /proc; the command runs before there is a mount",
    "fs/mount/guardian.cc": "another process",
    "fs/mount/replay/helper_process.cc": "it starts this program, which is not on the mount, and never waits for its end",
    "fs/mount/replay/replayed_calls.cc": "another process",
    "fs/mount/replay/watch_scan.cc": "another process",
    "fs/mount/restart/holder.cc": "another process",
    "fs/mount/restart/remounts.cc": "in the watchdog, and for a command",
    "fs/mount/restart/socket_messages.cc": "only the watchdog and commands use paths",
    "fs/mount/restart/supervised_start.cc": "before there is a mount",
    "fs/mount/restart/successor.cc": "before the loop exists",
}

# The text of an error is for people. It changes when a caller adds context, and between versions.
PRODUCT_FOLDERS = ("common/", "master/", "chunkserver/", "fs/")
PARSES_ERROR_TEXT = re.compile(
    r"(?:[.>]context|\breason|\bmessage\(\))\s*\.\s*(?:starts_with|ends_with|contains|r?find\w*|compare)\b"
    r"|(?:[.>]context|\bmessage\(\))\s*[=!]=(?=\s*(?:k[A-Z]|[);&|?]))")  # a constant, or a blanked literal
# Files that may do so, and why.
READS_ERROR_TEXT = {
    "common/base/error_from_text.cc": "for stored replies, and programs that send no detail",
    "common/rpc/client_connect.cc": "wording: does not name an action twice",
    "fs/cli/output.cc": "wording: does not name a path twice",
    "fs/client/master/leader_finder.cc": "wording: does not name an address twice",
    "fs/mount/restart/remounts.cc": "wording: removes the program's name from its output",
}

UNFINISHED = re.compile(r"\b(?:TODO|FIXME|XXX|HACK)\b")

LONG_FILE_LINES = 600


def check_text(path, text):
    code = blanked(text)
    findings = []
    for pattern, reason, homes in RAW_SEAMS:
        if any(fnmatch(path, home) for home in homes):
            continue
        for match in re.finditer(pattern, code):
            findings.append(Finding(path, line_of(code, match.start()), f"'{match.group().strip()}': {reason}"))
    return findings + held_up(path, code) + parsed_errors(path, code)


def held_up(path, code):
    if path in OFF_THE_LOOP or not any(fnmatch(path, folder) for folder in MOUNT_FOLDERS):
        return []
    reason = "a program that waits for this mount may hold that up: not on its loop (OFF_THE_LOOP in seam_rules.py)"
    return [Finding(path, line_of(code, match.start()), f"'{match.group().strip()}': {reason}")
            for match in HELD_UP_BY_CALLERS.finditer(code)]


def parsed_errors(path, code):
    if path in READS_ERROR_TEXT or not path.startswith(PRODUCT_FOLDERS):
        return []
    reason = "the text of an error decides nothing: use its code, or add a detail to common/base/error_detail.h"
    return [Finding(path, line_of(code, match.start()), f"'{match.group().lstrip('.>')}': {reason}")
            for match in PARSES_ERROR_TEXT.finditer(code)]


def check(root):
    findings = []
    for path in files(root, CODE_ENDINGS):
        findings.extend(check_text(path, read(root, path)))
    return findings


def check_marks(root):
    findings = []
    for path in files(root, CODE_ENDINGS + (".capnp", ".sh"), ("common", "master", "chunkserver", "fs", "deploy")):
        text = read(root, path)
        for match in UNFINISHED.finditer(text):
            findings.append(Finding(path, line_of(text, match.start()), f"'{match.group()}': a mark of unfinished work"))
    return findings


def long_files(root):
    """Only warnings: long files may contain a second idea."""
    warnings = []
    for path in files(root, CODE_ENDINGS + (".py", ".sh", ".js")):
        lines = read(root, path).count("\n")
        if lines > LONG_FILE_LINES:
            warnings.append(Finding(path, lines, f"{lines} lines: is there a second idea in it?"))
    return warnings
