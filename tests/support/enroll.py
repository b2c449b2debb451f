"""A hub whose group `enrollers` has the enroll role."""
from support import SOURCE_DIR

ANN = "ann@example.org"
PAGE = SOURCE_DIR / "packaging/login/login.cgi"
SOCKET = "/run/ginnel/ginnel.sock"
SETTINGS = {"hub.public": "localhost:7700",  # clients cannot be given a loopback address
            "control.read_group": "readers", "control.app_group": "apps", "control.enroll_group": "enrollers",
            "enroll.owner_suffix": "@example.org", "enroll.tags": "role=staff", "enroll.fallback_dns": "192.0.2.53"}


def start_login_host(machine):
    machine.init()
    machine.run("; ".join(f"ginnel config set {key} {value}" for key, value in SETTINGS.items()))
    machine.start_service()
