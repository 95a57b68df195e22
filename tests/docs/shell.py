"""Runs a command of the manual."""

import os
import subprocess
import sys
from pathlib import Path


def shell(command, folder, codes=(0,), **env):
    """Run a command with this environment's programs on PATH, and return its output."""
    env = {**os.environ, "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}", **env}
    done = subprocess.run(
        ["bash", "-ec", command], cwd=folder, env=env, capture_output=True, encoding="utf-8", check=False
    )
    assert done.returncode in codes and "Traceback" not in done.stderr, (command, done.stdout, done.stderr)
    return done.stdout
