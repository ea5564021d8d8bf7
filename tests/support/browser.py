"""A dashboard, and Debian's Chromium to click in it."""

import contextlib
import os
import shutil
import subprocess
import sys

from local_cluster import CAIRN, wait_for
from support.workloads import running

SYSTEM_PYTHON = "/usr/bin/python3"  # has Debian's Selenium
if sys.executable != SYSTEM_PYTHON:
    os.execv(SYSTEM_PYTHON, [SYSTEM_PYTHON, *sys.argv])

from selenium import webdriver  # noqa: E402
from selenium.common.exceptions import WebDriverException  # noqa: E402
from selenium.webdriver.chrome.service import Service  # noqa: E402
from selenium.webdriver.common.by import By  # noqa: E402


@contextlib.contextmanager
def dashboard(cluster, *words, listen="0", masters=None):
    """Gives the links that it prints, and sets cluster.dashboard to its process."""
    command = [CAIRN, "dashboard", "--master", masters or cluster.masters(), "--listen", listen, "--state", f"{cluster.folder}/dashboard", *words]
    with open(f"{cluster.dir}/log/dashboard.log", "a") as log, running(command, stdout=subprocess.PIPE, stderr=log, text=True) as process:
        cluster.dashboard = process
        links = []
        while "#token=" in (line := process.stdout.readline()):
            links.append(line.split()[-1])
        assert links, "the dashboard has not started"
        yield links


class Page:
    def __init__(self, driver):
        self.driver = driver

    def text(self, selector="main"):
        return self.driver.execute_script("const found = document.querySelector(arguments[0]); return found ? found.innerText : ''", selector)

    def shows(self, text, selector="main"):
        try:
            wait_for(f"'{text}' on the page", lambda: text in self.text(selector))
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.text(selector)!r}") from error

    def click(self, label, within=""):
        """Clicks the button or link that begins with this text; `within` names the text of its table row."""
        row = f"//tr[contains(., '{within}')]" if within else ""
        path = f"{row}//*[self::button or self::a][starts-with(normalize-space(.), '{label}')]"

        def clicked():
            with contextlib.suppress(WebDriverException):  # it is not drawn yet, or behind the dialog
                dialog = "//dialog" if self.driver.find_elements(By.CSS_SELECTOR, "dialog[open]") else ""
                self.driver.find_element(By.XPATH, dialog + path).click()
                return True

        wait_for(f"a click on '{label}'", clicked)

    def fill(self, **fields):
        for name, value in fields.items():
            field = self.driver.find_element(By.NAME, name)
            field.clear()
            field.send_keys(value)

    def resize(self, width, height, scheme):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def script_errors(self):
        """Exceptions and violations of the Content-Security-Policy, but not failed requests."""
        return [entry["message"] for entry in self.driver.get_log("browser") if entry["level"] == "SEVERE" and entry["source"] != "network"]


@contextlib.contextmanager
def browser(folder):
    options = webdriver.ChromeOptions()
    options.binary_location = shutil.which("chromium")
    for flag in ("--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
                 "--disable-sync", "--disable-dev-shm-usage", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                 f"--user-data-dir={folder}/chromium", "--window-size=1280,900", *(["--no-sandbox"] if os.geteuid() == 0 else [])):
        options.add_argument(flag)
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
    try:
        yield Page(driver)
    finally:
        driver.quit()
