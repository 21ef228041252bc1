"""Runs notebooks, and stores their output in them: those that are named, or else all of these."""

import argparse
import re
import tempfile
from pathlib import Path

import nbformat
from jupyter_client.manager import KernelManager
from nbclient import NotebookClient

WIDGET = "application/vnd.jupyter.widget-view+json"


def execute(path: Path, timeout: int) -> None:
    """Replaces the output in a notebook, unless one of its cells fails."""
    notebook = nbformat.read(path, as_version=4)
    metadata = dict(notebook.metadata)
    with tempfile.TemporaryDirectory() as folder:
        # With this transport the kernel opens no port.
        kernel = KernelManager(kernel_name="python3", transport="ipc", ip=f"{folder}/kernel")
        client = NotebookClient(notebook, timeout=timeout, km=kernel, record_timing=False)
        client.execute(cwd=folder, cleanup_kc=True)
    for cell in notebook.cells:
        if cell.cell_type == "code":
            outputs = map(lasting, joined(cell.outputs))
            cell.outputs = [output for output in outputs if not is_blank(output)]
    notebook.metadata = metadata  # Without the versions of this machine.
    nbformat.write(notebook, path)


def joined(outputs: list[nbformat.NotebookNode]) -> list[nbformat.NotebookNode]:
    """Joins adjacent pieces of printed text. nbclient would also join them across a picture."""
    result: list[nbformat.NotebookNode] = []
    for output in outputs:
        if result and "text" in output and output.name == result[-1].get("name"):
            result[-1].text += output.text
        else:
            result.append(output)
    return result


def lasting(output: nbformat.NotebookNode) -> nbformat.NotebookNode:
    """Removes from an output what is of use only while the notebook runs."""
    if "text" in output:
        output.text = re.sub(r".*\r(?!\n)", "", output.text)  # An erased line of progress.
    elif "image/svg+xml" in output.get("data", ()):
        # Sliders need their kernel, and viewers remove SVG from the HTML of a notebook.
        output.data = {kind: output.data[kind] for kind in ("image/svg+xml", "text/plain")}
    return output


def is_blank(output: nbformat.NotebookNode) -> bool:
    """Whether an output shows nothing without its kernel, as a widget above its still copy."""
    if "data" in output:
        return not any(content for kind, content in output.data.items() if kind != WIDGET)
    return bool(output.get("text") == "")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("notebooks", nargs="*", type=Path)
    parser.add_argument("--timeout", type=int, default=240, help="seconds for each cell")
    options = parser.parse_args()
    for path in options.notebooks or sorted(Path(__file__).parent.glob("*.ipynb")):
        execute(path, options.timeout)
