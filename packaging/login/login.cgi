#!/usr/bin/python3 -I
"""The page on which people enroll and extend their own devices. See docs/guides/login-page.md.

Apache has signed the user in, and passes the claims and the settings of apache.conf in the environment. This
program only determines the owner. The daemon's enroll role enforces everything else.
"""
import base64
import html
import http.client
import json
import os
import re
import socket
import subprocess
import sys
import urllib.parse
from typing import Any

FORM_BYTES_MAX = 1024
TIMEOUT_SECONDS = 40  # longer than the daemon waits for the gateway and the hubs
HEADERS = """\
Content-Type: text/html; charset=utf-8
Cache-Control: no-store
Content-Security-Policy: default-src 'none'; img-src data:; style-src 'unsafe-inline'; base-uri 'none'; frame-ancestors 'none'
Referrer-Policy: same-origin
X-Content-Type-Options: nosniff
"""
HEAD = """\
<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Your devices</title>
<style>
body { font: 1rem/1.5 system-ui, sans-serif; max-width: 44rem; margin: 2rem auto; padding: 0 1rem }
pre { background: #eee; padding: .75rem; white-space: pre-wrap; word-break: break-all; user-select: all }
th, td { text-align: left; padding: .25rem 1.5rem .25rem 0 }
button { font: inherit; margin: .25rem 0 }
img { max-width: 100% }
</style>
<h1>Your devices</h1>
"""
BACK = '<p><a href="/">Back to your devices</a></p>'


class Refusal(Exception):
    """Has an HTTP status, and a sentence for the user."""


def signed_in_owner() -> str:
    claim = os.environ.get("GINNEL_OWNER_CLAIM", "")
    # Apache replaces punctuation in a variable's name, as in the claim cognito:username.
    owner = os.environ.get("OIDC_CLAIM_" + re.sub("[^A-Za-z0-9]", "_", claim or "email"), "")
    if not owner:
        raise Refusal(403, f"The sign-in did not provide your {claim or 'email'}.")
    # Some providers never say whether an address is verified. Naming the claim accepts that, but not a denial.
    verified = os.environ.get("OIDC_CLAIM_email_verified", "1" if claim else "0")
    if claim in ("", "email") and verified not in ("1", "true"):
        raise Refusal(403, "Your email address is not verified.")
    # lower() turns the Kelvin sign into a "k", and so one person's name into another's.
    if not owner.isascii():
        raise Refusal(403, "Your name has characters that an owner cannot have.")
    return owner.lower() + os.environ.get("GINNEL_OWNER_APPEND", "")


def check_origin() -> None:
    # Browsers send Origin with every POST, and no page can change it. Unlike a SameSite cookie, it also
    # excludes the other hosts of this domain.
    origin = os.environ.get("GINNEL_ORIGIN")
    if not origin or os.environ.get("HTTP_ORIGIN") != origin:
        raise Refusal(403, "The request did not come from this page.")


def read_form() -> dict[str, str]:
    length = os.environ.get("CONTENT_LENGTH", "0")
    if not length.isdecimal() or int(length) > FORM_BYTES_MAX:
        raise Refusal(400, "The request is malformed.")
    return dict(urllib.parse.parse_qsl(sys.stdin.buffer.read(int(length)).decode("ascii", "replace")))


def call(action: str, **request: str) -> Any:
    try:
        with socket.socket(socket.AF_UNIX) as daemon:
            daemon.settimeout(TIMEOUT_SECONDS)
            daemon.connect(os.environ.get("GINNEL_SOCKET", "/run/ginnel/ginnel.sock"))
            connection = http.client.HTTPConnection("localhost")
            connection.sock = daemon
            connection.request("POST", "/v1/enroll/" + action, json.dumps(request))
            response = json.load(connection.getresponse())
    except (OSError, ValueError, http.client.HTTPException) as error:
        print(f"cannot call the Ginnel daemon: {error}", file=sys.stderr)
        raise Refusal(503, "The network's node is not available. Try again later.") from error
    if error_document := response.get("error"):
        status = 403 if error_document["code"] == "E_PERMISSION" else 503
        raise Refusal(status, f"That did not work: {error_document['text']}.")
    return response


def time_text(time: str | None) -> str:
    return html.escape(time[:16].replace("T", " ") + " UTC") if time else "no end date"


def button(action: str, label: str, device: str = "") -> str:
    return (f'<form method="post" action="/"><input type="hidden" name="id" value="{html.escape(device)}">'
            f'<button name="action" value="{action}">{label}</button></form>')


def devices_page(owner: str) -> str:
    rows = "".join(
        f"<tr><td>{html.escape(device['name'])}<td>{'Ginnel' if device['role'] == 'peer' else 'WireGuard'}"
        f"<td>{time_text(device['end'])}"
        f"<td>{button('extend', 'Extend', device['id']) if device['extendable'] else 'Set by an admin'}"
        for device in call("devices", owner=owner)["devices"])
    table = f"<table><tr><th>Name<th>Runs<th>Access until<th>{rows}</table>" if rows else "<p>You have no devices yet.</p>"
    return (f"<p>Signed in as <b>{html.escape(owner)}</b>.</p>{table}<h2>Add a device</h2>"
            + button("token", "Get a token for Ginnel") + button("client", "Get a WireGuard configuration"))


def token_page(owner: str) -> str:
    made = call("token", owner=owner)
    name = html.escape(made["name"])
    return (f"<p>Before {time_text(made['expires'])}, run this on your computer, paste the token, and press Enter and Ctrl-D:</p>"
            f"<pre>sudo ginnel join --token-file - --name {name} &amp;&amp; sudo ginnel up</pre>"
            f"<pre id=\"token\">{html.escape(made['token'])}</pre>"
            f"<p>The token works once. {name} then has access until {time_text(made['end'])}.</p>{BACK}")


def wg_quick_config(client: Any) -> str:
    def line(key: str, *values: object) -> str:
        text = ", ".join(str(value) for value in values if value)
        # Some values come from the gateway, and a newline would let it add a PostUp command.
        if not (text.isascii() and text.isprintable()):
            raise Refusal(502, "The gateway sent invalid settings.")
        return f"{key} = {text}\n" if text else ""
    addresses = [address + ("/128" if ":" in address else "/32") for address in client["addresses"]]
    return ("[Interface]\n" + line("PrivateKey", client["private_key"]) + line("Address", *addresses)
            + line("DNS", *client["dns"]) + line("MTU", client["mtu"])
            + "\n[Peer]\n" + line("PublicKey", client["gateway_key"]) + line("Endpoint", client["endpoint"])
            + line("AllowedIPs", *client["allowed_ips"]) + line("PersistentKeepalive", 25))


def qr_code(text: str) -> str:
    try:
        image = subprocess.run(["qrencode", "-s", "5", "-o", "-"], input=text.encode(), stdout=subprocess.PIPE, check=True).stdout
    except (OSError, subprocess.CalledProcessError) as error:  # the client exists by now, so its key must still be shown
        print(f"cannot draw a QR code: {error}", file=sys.stderr)
        return "<p>No QR code is available for this configuration.</p>"
    return f'<img alt="QR code for the WireGuard app" src="data:image/png;base64,{base64.b64encode(image).decode()}">'


def client_page(owner: str) -> str:
    client = call("client", owner=owner)
    config = wg_quick_config(client)
    link = "data:application/octet-stream," + urllib.parse.quote(config)
    return (f'<p>Scan this with the WireGuard app, or <a download="ginnel.conf" href="{link}">download the file</a>. '
            "It contains the private key, and is shown only once.</p>"
            f'{qr_code(config)}<pre id="config">{html.escape(config)}</pre>'
            f"<p>{html.escape(client['name'])} has access until {time_text(client['end'])}.</p>{BACK}")


def page() -> str:
    form = read_form()  # first, because Apache can lose the response of a program that leaves input unread
    owner = signed_in_owner()
    if os.environ.get("REQUEST_METHOD") != "POST":
        return devices_page(owner)
    check_origin()
    match form.get("action"):
        case "token":
            return token_page(owner)
        case "client":
            return client_page(owner)
        case "extend":
            device = call("extend", owner=owner, id=form.get("id", ""))
            return f"<p role=\"status\">{html.escape(device['name'])} has access until {time_text(device['end'])}.</p>{BACK}"
    raise Refusal(400, "The request is malformed.")


def main() -> None:
    try:
        status, body = 200, page()
    except Refusal as refusal:
        status, body = refusal.args[0], f'<p role="alert">{html.escape(refusal.args[1])}</p>{BACK}'
    sys.stdout.buffer.write(f"Status: {status} {http.HTTPStatus(status).phrase}\n{HEADERS}\n{HEAD}{body}\n".encode())


if __name__ == "__main__":
    main()
