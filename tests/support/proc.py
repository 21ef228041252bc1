"""What this system shows about processes."""

from pathlib import Path

_STATUS = Path("/proc/self/status")

# macOS has no /proc, and that of gVisor lacks the handlers of signals and the details of files.
HAS_FULL_PROC = _STATUS.exists() and b"SigCgt" in _STATUS.read_bytes()
