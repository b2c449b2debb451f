"""Prepares the programs and images for kubernetes.sh, without a registry or a compiler."""
import hashlib
import json
import shlex
import shutil
import subprocess
import tarfile
import tempfile
from pathlib import Path

from support import SOURCE_DIR

PROGRAMS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl", "kubelet")


def image_config():
    """Returns the settings of the Containerfile's last stage."""
    stage = (SOURCE_DIR / "Containerfile").read_text().replace("\\\n", "").partition("\nFROM scratch\n")[2]
    config = {}
    for line in filter(None, stage.splitlines()):
        instruction, _, value = line.partition(" ")
        if instruction == "ENTRYPOINT":
            config["Entrypoint"] = json.loads(value)
        elif instruction == "ENV":
            config.setdefault("Env", []).extend(shlex.split(value))
        elif instruction == "VOLUME":
            config.setdefault("Volumes", {})[value] = {}
        else:  # Kubernetes ignores an image's labels and health check
            assert instruction in ("#", "HEALTHCHECK", "LABEL") or line == "COPY --from=build /rootfs/ /", line
    return config


def write_images(ginnel, archive):
    """Writes Ginnel's image, and stand-ins with the same files for the other two, as `docker save` would."""
    images = {"registry.example.org/ginnel:0.6": image_config(),
              "registry.example.org/pause:1": {"Entrypoint": ["/bin/tini", "--", "/bin/sleep", "inf"]},
              "docker.io/library/nginx:alpine": {"Entrypoint": ["/bin/tini", "--", "/bin/httpd", "-f", "-h", "/srv"]}}
    with tempfile.TemporaryDirectory() as temporary, tarfile.open(archive, "w") as tar:
        root, saved = Path(temporary, "root"), Path(temporary, "saved")
        subprocess.run(["packaging/container/make-rootfs", root, ginnel], cwd=SOURCE_DIR, check=True)
        for directory in (root / "srv", saved):
            directory.mkdir()
        (root / "srv/index.html").write_text("Welcome to nginx!\n")
        layer = Path(shutil.make_archive(saved / "layer", "tar", root))
        rootfs = {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(layer.read_bytes()).hexdigest()]}
        architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
        manifest = []
        for number, (name, config) in enumerate(images.items()):
            (saved / f"{number}.json").write_text(
                json.dumps({"os": "linux", "architecture": architecture, "config": config, "rootfs": rootfs}))
            manifest.append({"Config": f"{number}.json", "RepoTags": [name], "Layers": [layer.name]})
        (saved / "manifest.json").write_text(json.dumps(manifest))
        for file in saved.iterdir():
            tar.add(file, file.name)


def prepare(ginnel, directory):
    """Fills `directory` with bin/ and images.tar. A lab host sees neither this PATH nor this /usr/local."""
    write_images(ginnel, Path(directory, "images.tar"))
    Path(directory, "bin").mkdir()
    for program in PROGRAMS:
        shutil.copy(shutil.which(program), Path(directory, "bin"))
