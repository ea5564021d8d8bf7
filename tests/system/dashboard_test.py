"""`cairn dashboard`: its tokens, and the page by clicks in Chromium."""

import fcntl
import http.client
import json
import os
import re
import ssl
import urllib.parse

from browser import browser, dashboard
from local_cluster import PATIENCE, main, run, wait_for
from tree_tools import attempt, cairn
from workloads import MARKUP, program

VIEWS = ("overview", "servers", "activity", "data", "mounts")


def request(link, path, method="GET", token=None, context=None, **headers):
    """The status and the body. By default with the link's token."""
    url = urllib.parse.urlsplit(link)
    connection = (http.client.HTTPSConnection(url.netloc, timeout=PATIENCE, context=context) if context else
                  http.client.HTTPConnection(url.netloc, timeout=PATIENCE))
    connection.request(method, path, headers={"Authorization": f"Bearer {url.fragment[6:] if token is None else token}", **headers})
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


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
        assert request(link, drain)[0] == 400
        assert request(view, drain, "POST")[0] == 403
        assert request(link, "/../tokens")[0] == 404
        for path in ("", "..", "out", "a%00b"):
            assert request(link, f"/api/take-snapshot?path={path}", "POST")[0] == 422, path
        wait_for("a sample", lambda: any(json.loads(request(view, "/api/history?range=day")[1])["used_bytes"]))
    assert not any(server["draining"] for server in cluster.status()["servers"])
    assert os.stat(f"{cluster.folder}/dashboard/links").st_mode & 0o077 == 0

    key, certificate = f"{cluster.folder}/web.key", f"{cluster.folder}/web.crt"
    run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=test", "-addext",
         "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate])
    context = ssl.create_default_context(cafile=certificate)
    with dashboard(cluster, "--tls-cert", certificate, "--tls-key", key) as links:
        assert request(links[0], "/api/status", token=link[-32:], context=context)[0] == 401
        link, view = links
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
        page.shows(f"{verb}: chunkserver-2", "dialog")
        page.click(verb)
        wait_for(state, lambda: re.search(f"chunkserver-2\\s+({state})", page.text()))
        page.click("chunkserver-2")
    page.click("Close")
    with open(f"{cluster.dir}/log/dashboard.log") as f:
        assert "dashboard.action action=drain" in f.read()


def break_a_lock(page, cluster, mnt):
    other = cluster.mount("other")
    with open(f"{mnt}/locked", "w") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        assert run(["flock", "-n", f"{other}/locked", "true"], check=False).returncode == 1
        page.click("mounts")
        page.shows(other)
        page.click("Break")
        page.click("Break locks")
        page.shows("know no locks")
        run(["flock", "-n", f"{other}/locked", "true"])
        os.dup2(os.open(os.devnull, os.O_WRONLY), held.fileno())  # closing a file with a broken lock fails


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
        change_servers(page, cluster)
        break_a_lock(page, cluster, mnt)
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
        page.shows("2 of 3 masters up")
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
    main([only_the_token_gets_in, the_page_shows_and_changes_the_cluster])
