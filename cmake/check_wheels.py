"""Tries the ways to install pabal that the arguments name, away from the checkout.

"wheel" installs the wheel in dist/ without root, on an interpreter from conda-forge, and runs the
demonstration and the tests of the pytest plugin. "sdist" installs the sdist in dist/, and "git"
tries `pip install git+file://...` of the last commit.
"""

import os
import pwd
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from commit import commit_of

ROOT = Path(__file__).parent.parent
PLUGIN_TESTS = ROOT / "tests" / "python" / "testing" / "pytest_plugin_test.py"
PLUGIN_TESTS_NEED = ("aiokafka", "pytest-asyncio", "pytest-timeout", "pytest-xdist")


class User:
    """Runs commands in a home folder of their own. Root becomes the user "nobody"."""

    def __init__(self, home: Path) -> None:
        self._home = home
        self._account = pwd.getpwnam("nobody") if os.geteuid() == 0 else None
        home.mkdir()
        if self._account:
            os.chown(home, self._account.pw_uid, self._account.pw_gid)

    def run(self, *command: str | Path) -> None:
        account = self._account
        subprocess.run(
            command,
            cwd=self._home,
            env=os.environ | {"HOME": str(self._home)},
            user=account.pw_uid if account else None,
            group=account.pw_gid if account else None,
            extra_groups=[] if account else None,
            check=True,
        )


def python_from_conda_forge(folder: Path) -> Path:
    """Installs the running version of Python where every user can read it."""
    major, minor = sys.version_info[:2]
    create = ["micromamba", "create", "--yes", "--quiet", "--prefix", str(folder)]
    channel = ["--override-channels", "--channel", "conda-forge"]
    with_lock = f"python_abi=*=*_cp{major}{minor}"  # Not the free-threaded build.
    subprocess.run([*create, *channel, f"python={major}.{minor}", with_lock, "pip"], check=True)
    return folder / "bin" / "python"


def check_wheel(work: Path) -> None:
    wheels = list((ROOT / "dist").glob("pabal-*.whl"))
    if not wheels:
        raise SystemExit("dist/ has no wheel: run `make wheel`")
    python = python_from_conda_forge(work / "python")
    user = User(work / "home")
    wheel, tests = (shutil.copy(path, work / "home") for path in (wheels[0], PLUGIN_TESTS))
    user.run(python, "-m", "venv", "venv")
    user.run("venv/bin/pip", "install", "-q", "--no-compile", f"{wheel}[demo]", *PLUGIN_TESTS_NEED)
    check_commit(work / "home" / "venv")
    user.run("venv/bin/pabal", "demo")
    user.run("venv/bin/pytest", "-q", tests)


def check_sdist(work: Path) -> None:
    sdists = list((ROOT / "dist").glob("pabal-*.tar.gz"))
    if not sdists:
        raise SystemExit("dist/ has no sdist: run `make sdist`")
    subprocess.run(["tar", "-xf", sdists[0]], cwd=work, check=True)
    (tree,) = work.iterdir()
    check_source(work / "venv", tree)
    check_commit(work / "venv")


def check_source(venv: Path, source: str | Path) -> None:
    """Lets pip compile pabal into a new environment, and starts a cluster there."""
    python = venv / "bin" / "python"
    subprocess.run([sys.executable, "-m", "venv", venv], check=True)
    subprocess.run([python, "-m", "pip", "install", "-q", source], check=True)
    start = "import pabal\nwith pabal.Cluster() as cluster: print(cluster.create_topic('orders'))"
    subprocess.run([python, "-c", start], cwd=venv, check=True)


def check_commit(venv: Path) -> None:
    commit = commit_of(ROOT)
    for program in ("pabal", "pabal-server", "pabal-sim"):
        line = subprocess.check_output([venv / "bin" / program, "--version"], text=True).strip()
        if not line.endswith(f"(commit {commit})"):
            raise SystemExit(f"dist/ has {line}, but this tree is at {commit}: run `make dist`")


def main() -> None:
    for choice in sys.argv[1:] or ["wheel"]:
        with tempfile.TemporaryDirectory(prefix="pabal-wheels-") as name:
            os.chmod(name, 0o755)
            if choice == "git":
                print("Installing pabal from git", flush=True)
                check_source(Path(name), f"git+{ROOT.as_uri()}")
            elif choice == "sdist":
                print("Installing pabal from the sdist", flush=True)
                check_sdist(Path(name))
            elif choice == "wheel":
                print("Trying the wheel", flush=True)
                check_wheel(Path(name))
            else:
                raise SystemExit(f"choose from wheel, sdist and git, not {choice}")


if __name__ == "__main__":
    main()
