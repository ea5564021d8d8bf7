"""cairn quota and cairn du: limits are exact on all mounts, and the masters' sums equal a count of the files."""

import concurrent.futures
import contextlib
import errno
import itertools
import os
import time

from local_cluster import main, run, three_masters, wait_for
from support.late_followers import with_late_followers
from support.system_calls import fallocate
from support.tree_tools import (ALICE, BOB, KIB, MIB, STAFF, as_user, assert_consistent, assert_usage, cairn, cairn_json, count_tree, fails,
                                make_directory, make_varied_tree, read, refused, repeating, start, write)

WRITERS = 10
KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE = 1, 2, 16


def until_refused(step):
    """Returns how many steps succeeded before EDQUOT."""
    with fails(errno.EDQUOT):
        for done in itertools.count():
            assert done < 100_000, "the limit does not hold"
            step(done)
    return done


@with_late_followers
def ten_writers_meet_one_limit_exactly(cluster):
    mounts = start(cluster, 4)
    tree = make_directory(f"{mounts[0]}/tree")
    for i in range(WRITERS):
        make_directory(f"{tree}/{i}")
    cairn("quota", "set", tree, "--bytes", "40M", "--files", "500")
    places = [f"{mounts[i % len(mounts)]}/tree/{i}" for i in range(WRITERS)]
    block = os.urandom(64 * KIB)

    def fill(place):
        with open(f"{place}/data", "wb", buffering=0) as f:
            blocks = until_refused(lambda _: f.write(block))
            os.fsync(f.fileno())  # accepted data must never be refused later
        return blocks

    def create(place):
        return until_refused(lambda number: write(f"{place}/{number}", b""))

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        for _ in range(2):  # removed files free their part of the limit
            assert sum(pool.map(fill, places)) * len(block) == 40 * MIB
            assert sum(pool.map(create, places)) == 500 - 1 - 2 * WRITERS
            usage = assert_usage(tree)
            assert usage["bytes"] == 40 * MIB and usage["files"] + usage["directories"] == 500, usage
            assert "full" in cairn("quota", "get", places[1])
            run(["find", tree, "-type", "f", "-delete"])
    assert_consistent(cluster)


@three_masters
def every_call_that_adds_is_limited(cluster):
    one, two = start(cluster, 2)
    tree, inner = make_directory(f"{one}/tree"), make_directory(f"{one}/tree/inner")
    write(f"{inner}/file", b"f" * (3 * MIB))
    write(f"{one}/outside", b"o" * (2 * MIB))
    cairn("quota", "set", f"{two}/tree", "--bytes", "4MiB")
    cairn("quota", "set", f"{two}/tree/inner", "--bytes", "1G")
    for space in (os.statvfs(tree), os.statvfs(f"{inner}/file")):
        assert (space.f_blocks * space.f_frsize, space.f_bavail * space.f_frsize) == (4 * MIB, MIB), space
    with open(f"{inner}/file", "r+b", buffering=0) as f, open(f"{one}/outside", "rb") as outside:
        for change in (lambda: f.truncate(5 * MIB), lambda: os.posix_fallocate(f.fileno(), 0, 5 * MIB), lambda: os.pwrite(f.fileno(), b"x", 4 * MIB),
                       lambda: os.copy_file_range(outside.fileno(), f.fileno(), 2 * MIB, 0, 64 * MIB),
                       lambda: os.rename(outside.name, f"{inner}/in"), lambda: os.link(outside.name, f"{inner}/in")):
            with fails(errno.EDQUOT):
                change()
        assert os.pwrite(f.fileno(), b"x", 4 * MIB - 1) == 1
        assert os.pwrite(f.fileno(), b"y" * MIB, 0) == MIB  # overwriting adds nothing
    os.link(f"{inner}/file", f"{tree}/second name")
    assert assert_usage(tree)["bytes"] == 4 * MIB

    cairn("quota", "set", tree, "--files", "3")
    assert [account["hard_bytes"] for account in cairn_json("quota", "list", two)["accounts"]] == [4 * MIB, 1 << 30]
    for change in (lambda: write(f"{inner}/new", b""), lambda: os.mkdir(f"{inner}/new"), lambda: os.symlink("x", f"{inner}/new"),
                   lambda: os.mkfifo(f"{two}/tree/new")):
        with fails(errno.EDQUOT):
            change()

    # The trash does not count, so a restored file must fit again.
    cairn("trash", "set", tree, "1d")
    run(["rm", f"{tree}/second name", f"{inner}/file"])
    os.rename(f"{one}/outside", f"{inner}/in")
    refused("quota", "trash", "restore", tree)
    assert "removed the quota" in cairn("quota", "remove", tree)
    cairn("trash", "restore", tree)
    assert assert_usage(inner)["bytes"] == 6 * MIB


def a_replaced_hard_link_must_fit_again(mount, tree):
    inside, outside = make_directory(f"{tree}/sub"), make_directory(f"{mount}/outside")
    write(f"{inside}/file", bytes(600 * KIB))
    os.link(f"{inside}/file", f"{outside}/file")
    write(f"{inside}/new", b"")
    os.rename(f"{inside}/new", f"{inside}/file")
    write(f"{inside}/file", bytes(600 * KIB))
    with fails(errno.EDQUOT):
        os.link(f"{outside}/file", f"{inside}/again")


def a_restored_hard_link_must_fit_with_its_unsynced_data(mount, tree):
    cairn("trash", "set", tree, "1d")
    with open(f"{mount}/growing", "wb", buffering=0) as f:
        os.link(f.name, f"{tree}/growing")
        os.unlink(f"{tree}/growing")
        os.pwrite(f.fileno(), b"x", MIB)
        refused("quota", "trash", "restore", tree, "--all")


def only_1024_names_of_a_file_enter_a_tree(mount, tree):
    cairn("trash", "set", tree, "1d")
    write(f"{tree}/first")
    os.link(f"{tree}/first", f"{tree}/removed")
    os.unlink(f"{tree}/removed")
    inside = make_directory(f"{tree}/names")
    for number in range(1023):
        os.link(f"{tree}/first", f"{inside}/{number}")
    with fails(errno.EMLINK):
        os.link(f"{tree}/first", f"{inside}/one more")
    refused("at most 1,024 names", "trash", "restore", tree, "--all")
    assert len(cairn_json("trash", "list", tree)["entries"]) == 1
    os.link(f"{tree}/first", f"{mount}/one more")
    with fails(errno.EXDEV):
        os.rename(f"{mount}/one more", f"{inside}/one more")
    os.rename(f"{inside}/0", f"{tree}/moved")


def hard_links_do_not_escape(cluster):
    mount, = start(cluster)
    for case in (a_replaced_hard_link_must_fit_again, a_restored_hard_link_must_fit_with_its_unsynced_data, only_1024_names_of_a_file_enter_a_tree):
        tree = make_directory(f"{mount}/{case.__name__}")
        cairn("quota", "set", tree, "--bytes", "1M")
        case(mount, tree)
        assert_usage(tree)
    assert_consistent(cluster)


def a_new_limit_holds_for_a_busy_writer(cluster):
    mount, = start(cluster)
    earlier = make_directory(f"{mount}/earlier")
    for number in range(8200):  # the count reaches the tree only in its second step
        os.mkfifo(f"{earlier}/{number}")
    tree = make_directory(f"{mount}/tree")
    with open(f"{tree}/log", "ab", buffering=0) as f:
        f.truncate(200 * MIB)

        def append():
            with contextlib.suppress(OSError):
                f.write(b"x")

        with repeating(append):
            cairn("quota", "set", tree, "--bytes", "100M")
        with fails(errno.EDQUOT):
            f.write(b"x")


def blocks_that_fit(fd):
    """Writes blocks of 64 KiB until EDQUOT."""
    def step(done):
        assert done < 100, "the limit does not hold"
        os.write(fd, bytes(64 * KIB))
    return until_refused(step)


@with_late_followers
def reservations_are_limited(cluster):
    one, two = start(cluster, 2)
    tree = make_directory(f"{one}/tree")
    for account in ([tree], [one, "--user", "0"]):
        cairn("quota", "set", *account, "--bytes", "1M")
        with open(f"{tree}/reserved", "wb", buffering=0) as f, open(f"{two}/tree/other", "wb", buffering=0) as other:
            with fails(errno.EDQUOT):
                fallocate(f.fileno(), KEEP_SIZE, 0, MIB + 1)
            for _ in range(2):  # the same range counts once
                fallocate(f.fileno(), KEEP_SIZE, 0, 768 * KIB)
            assert [(a["bytes"], a["held_bytes"]) for a in cairn_json("quota", "list", two)["accounts"]] == [(0, 768 * KIB)]
            assert blocks_that_fit(other.fileno()) == 4
            assert f.write(bytes(256 * KIB)) == 256 * KIB  # although the quota is full
            if account == [tree]:
                f.truncate(256 * KIB)
            else:
                fallocate(f.fileno(), KEEP_SIZE | PUNCH_HOLE, 256 * KIB, MIB)
            assert (blocks_that_fit(other.fileno()), blocks_that_fit(f.fileno())) == (8, 0)
        cairn("quota", "remove", *account)
    assert_consistent(cluster)


@three_masters
def a_refused_zeroing_keeps_the_data(cluster):
    mount, other = start(cluster, 2)
    cairn("quota", "set", mount, "--bytes", "1M")
    for mode, size in ((ZERO_RANGE, MIB), (ZERO_RANGE | KEEP_SIZE, 4)):
        with open(f"{mount}/file", "wb", buffering=0) as f:
            f.write(b"data")
            with fails(errno.EDQUOT):
                fallocate(f.fileno(), mode, 0, MIB + 1)
            assert read(f"{other}/file") == b"data"
            fallocate(f.fileno(), mode, 1, MIB - 1)
            assert read(f"{other}/file") == b"d" + bytes(size - 1)
            assert assert_usage(mount)["held_bytes"] == MIB - size


@three_masters
def files_without_a_name_are_limited(cluster):
    one, two = start(cluster, 2)
    tree = make_directory(f"{one}/tree")
    cairn("quota", "set", tree, "--bytes", "1M")
    for remover, trash in ((one, False), (two, True)):
        if trash:
            cairn("trash", "set", tree, "1d")
        with open(make_directory(f"{tree}/sub") + "/file", "wb") as f:
            run(["rm", "-r", f"{remover}/tree/sub"])
            assert blocks_that_fit(f.fileno()) == 16
            assert assert_usage(tree)["bytes"] == 0
            assert os.statvfs(tree).f_bavail == 0
            assert "still open hold another 1" in cairn("quota", "get", tree)
        wait_for("the close to free the quota", lambda: cairn_json("du", tree)["held_bytes"] == 0)
    with open(os.open(tree, os.O_TMPFILE | os.O_WRONLY), "wb") as f:
        assert blocks_that_fit(f.fileno()) == 16
        run(["ln", "-L", f"/proc/{os.getpid()}/fd/{f.fileno()}", f"{tree}/named"])
    assert assert_usage(tree)["bytes"] == MIB
    assert_consistent(cluster)


@three_masters
def clones_fit_the_quotas_of_all_owners(cluster):
    one, two = start(cluster, 2)
    home = make_directory(f"{one}/home", ALICE)
    cairn("snapshot", "allow", home)
    for kind, number, owners in (("user", BOB, (BOB, BOB)), ("group", STAFF, (ALICE, STAFF))):
        cairn("quota", "set", one, f"--{kind}", str(number), "--bytes", "200K")
        source = make_directory(f"{home}/{kind}", ALICE)
        with open(make_directory(f"{two}/home/{kind}/deep") + "/file", "wb", buffering=0) as f:
            os.fchown(f.fileno(), *owners)
            os.link(f.name, f"{f.name} again")
            for _ in range(10):  # leaves unsynced data and escrow on the other mount
                f.write(bytes(10 * KIB))
            cairn("clone", "-r", source, f"{source}-fits", uid=ALICE)
        cairn("snapshot", "create", source, "s", uid=ALICE)
        for original in (source, f"{source}/.snapshots/s"):
            refused(f"quota of {kind} {number}", "clone", "-r", original, f"{source}-too-much", uid=ALICE)
        assert not os.path.exists(f"{source}-too-much")
    assert [account["bytes"] for account in cairn_json("quota", "list", one)["accounts"]] == [200 * KIB] * 2


@three_masters
def users_groups_and_soft_limits(cluster):
    one, two = start(cluster, 2)
    shared = make_directory(f"{one}/shared", mode=0o777)
    write(f"{shared}/old", b"o" * MIB, uid=ALICE)
    cairn("quota", "set", one, "--user", str(ALICE), "--bytes", "2M")
    cairn("quota", "set", one, "--group", str(STAFF), "--files", "1")
    assert "quota exceeded" in as_user(ALICE, "dd", "if=/dev/zero", f"of={two}/shared/new", "bs=64K", "count=100", check=False).stdout
    assert os.path.getsize(f"{shared}/new") == MIB
    as_user(BOB, "dd", "if=/dev/zero", f"of={shared}/of-bob", "bs=1M", "count=3")
    with fails(errno.EDQUOT):
        os.chown(f"{shared}/of-bob", ALICE, -1)
    os.chown(f"{shared}/of-bob", -1, STAFF)
    with fails(errno.EDQUOT):
        os.chown(f"{shared}/old", -1, STAFF)
    mine = cairn_json("quota", "get", shared, uid=ALICE, groups=[STAFF])["accounts"]
    assert sorted((account["kind"], account["id"], account["bytes"]) for account in mine) == [("group", STAFF, 3 * MIB), ("user", ALICE, 2 * MIB)], mine
    for words in (["set", shared, "--user", str(ALICE), "--bytes", "1T"], ["remove", shared, "--user", str(ALICE)], ["list", shared]):
        refused("only root", "quota", *words, uid=ALICE)
    cairn("quota", "remove", one, "--user", str(ALICE))
    os.chown(f"{shared}/of-bob", ALICE, -1)

    soft = make_directory(f"{one}/soft")
    cairn("quota", "set", soft, "--soft-bytes", "1M")
    assert cairn_json("du", soft)["grace_ms"] == 7 * 24 * 3600 * 1000
    with open(f"{two}/soft/file", "wb", buffering=0) as f:
        f.write(b"s" * (2 * MIB))
        os.fsync(f.fileno())
        assert "over soft limit" in cairn("quota", "get", soft)
        wait_for("a warning", lambda: any("soft" in warning for warning in cluster.status()["warnings"]))
        cairn("quota", "set", soft, "--grace", "2s", "--bytes", "1G")
        wait_for("the grace period to end", lambda: cairn_json("du", soft)["bytes_grace_left_ms"] == 0)
        with fails(errno.EDQUOT):
            f.write(b"x")
        assert os.statvfs(soft).f_bavail == 0

        def gets_a_new_grace_period():
            """On a slow machine, the new period may end during the write."""
            begin = time.monotonic()
            f.truncate(0)
            with contextlib.suppress(OSError):
                if os.pwrite(f.fileno(), b"s" * (2 * MIB), 0) == 2 * MIB:
                    return True
            assert time.monotonic() - begin > 1.5, "the write was refused before a new grace period could end"
            return False

        wait_for("a write within a new grace period", gets_a_new_grace_period)


def a_refused_call_does_not_extend_the_grace_period(cluster):
    mount, = start(cluster)
    cairn("quota", "set", mount, "--soft-bytes", "1M", "--grace", "1s")
    cairn("quota", "set", mount, "--user", "0", "--bytes", "10M")
    with open(f"{mount}/file", "wb", buffering=0) as f:
        with fails(errno.EDQUOT):
            os.pwrite(f.fileno(), b"x", 100 * MIB)  # the tree grants its part before the user's quota refuses
        f.truncate(2 * MIB)
        f.seek(0, os.SEEK_END)
        with fails(errno.EDQUOT):
            wait_for("the end of the grace period", lambda: not f.write(b"x"))


def writes_beyond_a_soft_limit_need_few_requests(cluster):
    mount, = start(cluster)
    cairn("quota", "set", mount, "--soft-bytes", "1M", "--bytes", "3M")
    with open(f"{mount}/file", "ab", buffering=0) as f:
        f.truncate(2 * MIB)

        def requests_for_100_writes():
            before = cluster.metrics(mount)["cairn_client_master_requests_total"]
            for _ in range(100):
                f.write(b"x")
            return cluster.metrics(mount)["cairn_client_master_requests_total"] - before

        wait_for("a share of the quota", lambda: requests_for_100_writes() < 50)
        f.truncate(2 * MIB)
        assert blocks_that_fit(f.fileno()) == 16


@three_masters
def du_equals_a_count(cluster):
    one, two = start(cluster, 2)
    tree = f"{one}/tree"
    make_varied_tree(tree, 60)
    refused("cairn usage on", "du", tree)
    numbers = itertools.count()

    def churn():
        number = next(numbers)
        write(f"{two}/tree/a/busy{number % 20}", b"b" * (number % 5000))
        if number % 3 == 0:
            os.rename(f"{two}/tree/a/busy{number % 20}", f"{two}/tree/empty/moved{number % 7}")
        time.sleep(0.001)

    with repeating(churn):
        wait_for("changes", lambda: os.path.exists(f"{two}/tree/a/busy19"))
        cairn("usage", "on", tree)
        cairn("usage", "on", f"{tree}/a")
    for change in (lambda: None, lambda: write(f"{two}/tree/a/unsynced", b"u" * 12345), lambda: os.link(f"{tree}/sparse", f"{one}/outside"),
                   lambda: os.truncate(f"{two}/outside", 1000), lambda: os.unlink(f"{tree}/large"),
                   lambda: os.rename(f"{tree}/a/deep", f"{one}/deep"), lambda: os.rename(f"{two}/deep", f"{two}/tree/back"),
                   lambda: os.rename(f"{tree}/back", f"{tree}/empty/back")):
        change()
        cairn("sync", two)  # `cairn du` waits only for its own mount
        assert_usage(tree)
        assert_usage(f"{two}/tree/a")
    cairn("quota", "set", f"{tree}/a", "--bytes", "1T")
    with fails(errno.EXDEV):
        os.rename(f"{tree}/empty", f"{tree}/a/empty")
    cairn("clone", "-r", f"{tree}/empty", f"{tree}/a/clone")
    count_tree(tree)  # the entries of a clone count when they are filled in
    assert_usage(tree)

    small = make_directory(f"{one}/small")
    cairn("usage", "on", small)
    cairn("trash", "set", small, "1d")
    write(f"{small}/overwritten", os.urandom(2 * MIB))
    cairn("snapshot", "create", small)
    assert cairn_json("du", small)["stored_bytes"] == 3 * 2 * MIB
    os.truncate(f"{small}/overwritten", 0)
    write(f"{small}/removed", os.urandom(MIB))
    os.unlink(f"{small}/removed")
    usage = assert_usage(small)
    assert (usage["snapshot_bytes"], usage["trash_files"], usage["trash_bytes"]) == (2 * MIB, 1, MIB), usage
    assert_consistent(cluster)
    assert "not tracked" in cairn("usage", "off", small)
    refused("cairn usage on", "du", small)


if __name__ == "__main__":
    main([ten_writers_meet_one_limit_exactly, every_call_that_adds_is_limited, hard_links_do_not_escape, a_new_limit_holds_for_a_busy_writer,
          reservations_are_limited, files_without_a_name_are_limited, clones_fit_the_quotas_of_all_owners, users_groups_and_soft_limits,
          a_refused_zeroing_keeps_the_data, a_refused_call_does_not_extend_the_grace_period,
          writes_beyond_a_soft_limit_need_few_requests, du_equals_a_count])
