"""`cairn dashboard`: its tokens, and the page by clicks in Chromium."""

import http.client
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import urllib.parse

from local_cluster import PATIENCE, main, run, wait_for
from support.browser import browser, dashboard
from support.mirrors import pull_once, status_of
from support.tree_tools import attempt, cairn
from support.workloads import MARKUP, program, running

VIEWS = ("overview", "servers", "activity", "data", "mounts")


def request(link, path, method="GET", token=None, context=None, **headers):
    """The status and the body. By default with the link's token."""
    url = urllib.parse.urlsplit(link)
    connection = (http.client.HTTPSConnection(url.netloc, timeout=PATIENCE, context=context) if context else
                  http.client.HTTPConnection(url.netloc, timeout=PATIENCE))
    connection.request(method, path, headers={"Authorization": f"Bearer {url.fragment[6:] if token is None else token}", **headers})
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def new_certificate(key, certificate):
    """Returns a context that trusts only this one."""
    run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=test", "-addext",
         "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate])
    return ssl.create_default_context(cafile=certificate)


def reload(cluster, event):
    def count():
        with open(f"{cluster.dir}/log/dashboard.log") as log:
            return log.read().count(event)

    before = count()
    cluster.dashboard.send_signal(signal.SIGHUP)
    wait_for(event, lambda: count() > before)


def the_service_has_a_home_and_reloads(cluster):
    """systemd sets $HOME, which has the administrator's certificate, only for a unit with User=."""
    with open(os.path.join(os.path.dirname(__file__), "../../deploy/systemd/cairn-dashboard.service")) as unit:
        assert {"User=root", "ExecReload=kill -HUP $MAINPID"} <= set(unit.read().splitlines())


def it_learns_the_other_masters(cluster):
    cluster.master_count = 3
    cluster.up()
    leader = wait_for("a leader", cluster.leader)
    given = next(name for name in ("master", "master-2") if name != leader)
    with dashboard(cluster, masters=cluster.programs()[given]["address"]) as (link, _):
        wait_for("a sample", lambda: any(value is not None for value in json.loads(request(link, "/api/history?range=day")[1])["used_bytes"]))
        cluster.kill(given)
        wait_for("the leader's status", lambda: "servers" in json.loads(request(link, "/api/status")[1]))


def only_the_token_gets_in(cluster):
    cluster.up()
    mnt = cluster.mount()
    os.symlink(cluster.folder, f"{mnt}/out")
    drain = "/api/drain?server=" + cluster.status()["servers"][0]["server"]
    with dashboard(cluster) as (link, view):
        status, body = request(link, "/api/status")
        assert status == 200 and json.loads(body).keys() == cluster.status().keys(), body
        for token in ("", "0" * 32, link[-31:]):
            assert [request(link, path, token=token)[0] for path in ("/api/status", "/api/history?range=day", "/api/x")] == [401] * 3
        assert request(link, drain, "POST", token="")[0] == 401
        assert request(link, drain, "POST", Origin="http://127.0.0.1:1")[0] == 401
        proxied = {"Origin": "https://cairn.example.org", "Sec-Fetch-Site": "same-origin"}
        assert request(link, "/api/run-doctor", "POST", **proxied)[0] == 200
        assert request(link, drain, "POST", token="", **proxied)[0] == 401  # as after DNS rebinding
        for site in ("same-site", "cross-site"):
            assert request(link, drain, "POST", **{**proxied, "Sec-Fetch-Site": site})[0] == 401
        assert request(link, drain)[0] == 400
        assert request(view, drain, "POST")[0] == 403
        assert request(link, "/../tokens")[0] == 404
        for path in ("", "..", "out", "a%00b"):
            assert request(link, f"/api/take-snapshot?path={path}", "POST")[0] == 422, path
        wait_for("a sample", lambda: any(json.loads(request(view, "/api/history?range=day")[1])["used_bytes"]))
    assert not any(server["draining"] for server in cluster.status()["servers"])
    assert os.stat(f"{cluster.folder}/dashboard/links").st_mode & 0o077 == 0

    key, certificate = f"{cluster.folder}/web.key", f"{cluster.folder}/web.crt"
    context = new_certificate(key, certificate)
    with dashboard(cluster, "--tls-cert", certificate, "--tls-key", key) as links:
        assert request(links[0], "/api/status", token=link[-32:], context=context)[0] == 401
        link, view = links
        os.truncate(certificate, 0)
        reload(cluster, "tls.not_reloaded")
        assert request(link, "/api/session", context=context)[0] == 200
        context = new_certificate(key, certificate)
        reload(cluster, "dashboard.reloaded")
        assert request(link, "/api/session", context=context)[0] == 200
    assert os.stat(f"{cluster.folder}/dashboard/tokens").st_mode & 0o077 == 0
    with dashboard(cluster, "--read-only", "--tls-cert", certificate, "--tls-key", key) as (secure,):
        assert secure.startswith("https://") and secure[-32:] == view[-32:]
        assert request(secure, drain, "POST", token=link[-32:], context=context)[0] == 401
        assert len(json.loads(request(secure, "/api/history?range=hour", context=context)[1])["used_bytes"]) == 720
    for words, text in ((["--listen", "0.0.0.0:0"], "--tls-cert"), (["--tls-cert", key, "--tls-key", key], key), (["--listen", "x"], "PORT")):
        done = attempt("dashboard", "--master", cluster.masters(), "--state", f"{cluster.folder}/dashboard", *words)
        assert done.returncode == 2 and text in done.stdout, (words, done.stdout)


def change_data(page, mnt):
    tree = f"{mnt}/{MARKUP}"
    os.makedirs(f"{tree}/gone")
    cairn("trash", "set", tree, "1d")
    with open(f"{tree}/gone/file", "w") as f:
        f.write("kept")
    run(["rm", "-r", f"{tree}/gone"])
    page.click("data")
    page.click("Set a quota")
    page.fill(path=f"/{MARKUP}", bytes="plenty")
    page.click("Set quota")
    page.shows("'plenty'", "dialog .error")
    page.fill(bytes="10G")
    page.click("Set quota")
    page.shows("of 10 GiB")
    assert json.loads(cairn("quota", "get", tree, "--json"))["accounts"][0]["hard_bytes"] == 10 << 30
    page.click("Take a snapshot")
    page.fill(path=MARKUP, name="a&b")
    page.click("Take snapshot")
    page.click("Delete", within="a&b")
    page.click("Cancel")
    assert os.listdir(f"{tree}/.snapshots") == ["a&b"]
    page.click("Delete", within="a&b")
    page.click("Delete")
    page.shows("No snapshots.")
    page.click("Open trash")
    page.click("Restore", within="gone/")
    page.shows("old place", "dialog")
    page.click("Restore")
    page.shows("Restored 1 file and 1 directory", "#toast")
    with open(f"{tree}/gone/file") as f:
        assert f.read() == "kept"


def see_cold_data(page, mnt):
    page.click("overview")
    page.shows("Throughput")
    assert "Cold data" not in page.text()
    with open(f"{mnt}/cold", "wb") as f:
        f.write(os.urandom(2 << 20))
    cairn("sync", mnt)
    cairn("goal", "set", "--now", f"{mnt}/cold", "4+2")
    page.shows("the parts take 3")


def change_servers(page, cluster):
    page.click("servers")
    page.click("chunkserver-2")
    page.shows("chunks-2", "dialog")
    page.click("May it stop?")
    page.shows("It may stop now", "dialog")
    for verb, state in (("Begin maintenance", "maintenance,"), ("End maintenance", "up"), ("Drain", "draining|emptied"), ("Cancel drain", "up")):
        page.click(verb)
        page.shows(f"{verb}: chunkserver-2 ({socket.gethostname()})", "dialog")
        page.shows("Survives: ", "dialog")
        page.click(verb)
        wait_for(state, lambda: re.search(f"chunkserver-2 \\S+\\s+({state})", page.text()))
        if page.text("dialog[open]"):  # with a warning
            page.click("Close")
        page.click("chunkserver-2")
    page.click("Close")
    with open(f"{cluster.dir}/log/dashboard.log") as f:
        assert "dashboard.action action=drain" in f.read()


def break_a_lock(page, cluster, mnt):
    other = cluster.mount("other")
    with running(["flock", f"{mnt}/locked", "sh", "-c", "echo; sleep 600"], stdout=subprocess.PIPE) as holder:
        holder.stdout.readline()
        assert run(["flock", "-n", f"{other}/locked", "true"], check=False).returncode == 1
        page.click("mounts")
        page.shows(other)
        page.shows("/locked")
        assert re.search(rf" {holder.pid}  flock\s+/locked", cairn("lock", "list", "--master", cluster.masters()))
        page.click("Break")
        page.shows("Break all locks of /locked?", "dialog")
        page.shows(f"flock, pid {holder.pid} on", "dialog")
        page.click("Break locks")
        page.shows("know no locks")
        run(["flock", "-n", f"{other}/locked", "true"])


def see_findings_and_events(page, cluster, link):
    cairn("server", "balance", "off", "--master", cluster.masters())
    page.click("overview")
    page.shows("Survives: " + cluster.status()["survives"]["text"][:3])
    page.shows("turned rebalancing off")
    page.click("Show all")
    for text in ("broke the locks of /locked", "began to drain chunkserver", "took the snapshot a&b of /", "Complete since", "Check again"):
        page.shows(text)
    first, second = (json.loads(request(link, "/api/doctor")[1]) for _ in range(2))
    assert "health" in first["checked"] and not second["running"] and second["age_ms"] >= first["age_ms"], (first, second)


def lose_the_dashboard(page, cluster):
    """Changes the page's clock and deadlines, instead of waiting for them."""
    def while_it_hangs(before, after, text):
        page.shows("Survives: ")
        page.driver.execute_script(before)
        cluster.dashboard.send_signal(signal.SIGSTOP)
        try:
            page.driver.execute_script(after)
            page.shows(text)
            assert "Unknown" in page.text("header") and "Unknown" in page.driver.title
            assert not re.search("healthy|can be read|Survives", page.text()), page.text()
        finally:
            cluster.dashboard.send_signal(signal.SIGCONT)
        page.driver.refresh()

    while_it_hangs("", "const now = Date.now; Date.now = () => now() + 60000", "Everything below is outdated")
    while_it_hangs("const later = setTimeout; window.setTimeout = (call) => later(call, 500)", "", "server does not answer")


def see_a_mirror(page, mnt):
    assert "Mirrors" not in page.text()
    os.mkdir(f"{mnt}/source")
    pull_once(f"{mnt}/mirrored", f"{mnt}/source")
    for text in ("Mirrors", "/mirrored", status_of(f"{mnt}/mirrored")["state"]):
        page.shows(text)


def the_page_shows_and_changes_the_cluster(cluster):
    cluster.master_count, cluster.chunkservers = 3, 4
    cluster.up()
    mnt = cluster.mount()
    with dashboard(cluster) as (link, view), browser(cluster.folder) as page:
        page.driver.get(link.split("#")[0])
        page.shows("needs its token")
        page.driver.get(link)
        page.shows("Throughput")
        assert "token" not in page.driver.current_url
        change_data(page, mnt)
        see_cold_data(page, mnt)
        see_a_mirror(page, mnt)
        change_servers(page, cluster)
        break_a_lock(page, cluster, mnt)
        see_findings_and_events(page, cluster, link)
        lose_the_dashboard(page, cluster)
        with program(cluster, "<b>x<", "echo x > f; sync f; sleep 0.05", f"{mnt}/{MARKUP}"):
            page.click("activity")
            page.shows("<b>x<")
            page.click("directories")
            page.shows(f"/{MARKUP}", "table")
            page.resize(375, 800, "dark")
            for name in VIEWS:
                page.click(name)
                wait_for("the view", lambda: "Loading" not in page.text())
                assert page.driver.execute_script("return document.documentElement.scrollWidth") <= 375, name
                assert page.driver.execute_script("return document.querySelectorAll('main img').length") == 0, name

        page.click("overview")
        cluster.kill("chunkserver-1")
        cluster.kill(cluster.leader())
        page.shows("Start the chunkserver that is down")
        page.shows("chunkserver_down")
        page.shows("2 of 3 masters up")
        events = cairn("events", "--master", cluster.masters())
        assert re.search(r"(?s)turned rebalancing off.* was elected in term .*complete since", events), events
        cluster.kill(wait_for("a leader", cluster.leader))
        page.shows("No master leads")
        page.click("servers")
        page.shows("does not answer")
        cluster.up()
        page.driver.get(view)
        page.shows("read-only", "header")
        page.click("data")
        page.shows("Quotas and largest trees")
        assert "Set a quota" not in page.text()
        assert page.script_errors() == []


if __name__ == "__main__":
    main([the_service_has_a_home_and_reloads, it_learns_the_other_masters, only_the_token_gets_in, the_page_shows_and_changes_the_cluster])
