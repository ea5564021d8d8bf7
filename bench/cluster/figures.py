"""Gives a benchmark's figures to bench/release/measure.py."""

import json
import os


def record(step: str, **figures: object) -> None:
    """Appends a line of JSON to the file $FIGURES, if that variable is set."""
    if path := os.environ.get("FIGURES"):
        with open(path, "a") as file:
            print(json.dumps({"step": step, **figures}), file=file)
