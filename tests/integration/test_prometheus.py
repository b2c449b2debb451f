"""Prometheus scrapes three hubs and two peers. Every dashboard query must return data, and the shipped alerts
must fire as the hubs are killed one by one.
"""
import contextlib
import json
import os
import signal
import subprocess
import time
import urllib.parse
import urllib.request

import pytest

from support import SOURCE_DIR, TESTS_DIR
from support.daemon import add_hub, join, start_hub
from support.polling import wait_until

pytestmark = pytest.mark.requires("promtool")

MONITORING = SOURCE_DIR / "packaging/monitoring"
PROMETHEUS_ADDRESS = "127.0.0.1:9090"
ALERTS = os.path.join(MONITORING, "alerts.yml")
TIMEOUT = 180
get = urllib.request.build_opener(urllib.request.ProxyHandler({})).open


def promtool(description, *args, text=None):
    result = subprocess.run(["promtool", *args], input=text, capture_output=True, text=True, check=False)
    assert result.returncode == 0, \
        f"promtool: {description}" + (result.stdout + result.stderr if result.returncode else "")


def query(expression):
    """Returns the labels of each series, or [] while Prometheus is starting."""
    with contextlib.suppress(OSError):
        response = json.load(get(f"http://{PROMETHEUS_ADDRESS}/api/v1/query?query={urllib.parse.quote(expression)}"))
        return [series["metric"] for series in response["data"]["result"]]
    return []


def write_yaml(directory, name, document):
    path = os.path.join(directory, name)
    with open(path, "w", encoding="utf-8") as file:
        json.dump(document, file)  # JSON is YAML
    return path


def start_prometheus(directory, urls):
    targets = [{"targets": [url.removeprefix("http://")], "labels": {"instance": name}}
               for name, url in urls.items()]
    config = write_yaml(directory, "prometheus.yml", {
        "global": {"scrape_interval": "3s", "evaluation_interval": "1s"}, "rule_files": [ALERTS],
        "scrape_configs": [{"job_name": "ginnel", "static_configs": targets}]})
    return subprocess.Popen(["prometheus", f"--config.file={config}", f"--web.listen-address={PROMETHEUS_ADDRESS}",
                             f"--storage.tsdb.path={directory}/data", "--log.level=error"])


def check_dashboard(directory):
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    queries = [target["expr"].replace("$instance", ".*").replace("$__rate_interval", "1m")
               for panel in panels for target in panel["targets"]]
    rules = [{"record": f"panel:q{i}", "expr": text} for i, text in enumerate(queries)]
    promtool("the dashboard's queries", "check", "rules",
             write_yaml(directory, "panels.yml", {"groups": [{"name": "panels", "rules": rules}]}))
    empty = [text for text in queries if not wait_until(lambda: query(text))]
    assert queries and not empty, f"queries without data: {empty}"


def firing():
    return {(alert["alertname"], alert.get("subject", alert.get("instance")))
            for alert in query('ALERTS{alertstate="firing"}')}


def check_alerts(nodes):
    def kill_and_expect(hub, expected, text):
        nodes[hub].stop(signal.SIGKILL)
        started = time.monotonic()
        assert wait_until(lambda: expected <= firing(), TIMEOUT), \
            f"{hub} is killed: {text} after {time.monotonic() - started:.0f} s"

    assert wait_until(lambda: not query("ALERTS")), f"a healthy network has alerts: {query('ALERTS')}"
    hub_down = {("GinnelHubDown", "hub hub-a")}
    kill_and_expect("hub-a", hub_down, "GinnelHubDown fires")
    assert wait_until(lambda: firing() == hub_down | {("GinnelNodeDown", "hub-a")}), \
        "the only other alert is GinnelNodeDown for the hub"
    nodes["alice"].call("lock", "--no-wait", "job", "--", "true")
    kill_and_expect("hub-b", {("GinnelUnhealthy", "the Master")}, "the missing Master is reported")
    kill_and_expect("hub-c", {("GinnelNoHub", None)}, "GinnelNoHub fires")
    for name in ("hub-a", "hub-b", "hub-c"):
        nodes[name].up()
    assert wait_until(lambda: not firing(), TIMEOUT), "all alerts resolve when the hubs return"


def test_alert_rules():
    promtool("the alerts", "check", "rules", ALERTS)
    promtool("each alert fires when it should, and only then", "test", "rules",
             TESTS_DIR / "integration/alerts_test.yml")


@pytest.mark.root
@pytest.mark.soak
@pytest.mark.requires("ip", "prometheus")
def test_scraping_and_alerting(ginnel, workdir, private_network):
    first = start_hub(ginnel, workdir)
    nodes = {"hub-a": first} | {name: add_hub(first, name) for name in ("hub-b", "hub-c")}
    for name in ("alice", "bob"):
        nodes[name] = join(first, name)
        nodes[name].up()
    nodes["alice"].run("ping", "bob", "-c", "3")
    for node in nodes.values():
        node.run("config", "set", "http.public", "true")
        node.run("config", "reload")
    urls = {name: node.status()["self"]["page"] for name, node in nodes.items()}
    for name in ("hub-a", "alice"):
        promtool(f"the metrics of {name}", "check", "metrics", text=get(urls[name] + "/metrics").read().decode())
    start_prometheus(workdir, urls)
    assert wait_until(lambda: len(query("ginnel_hub_up == 1")) == 15), "five nodes are scraped, and reach three hubs"
    check_dashboard(workdir)
    check_alerts(nodes)
