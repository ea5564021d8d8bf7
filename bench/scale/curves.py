#!/usr/bin/env python3
"""Draw curves.svg from the table "Many files" in bench/results.md. Both axes are logarithmic."""

import math
from html import escape
from pathlib import Path

HERE = Path(__file__).resolve().parent
SIZES = {"10^6": 10**6, "10^7": 10**7, "3 × 10^7": 3 * 10**7}
ROWS = ["first answer after a reboot, s", "new leader: all servers registered, s", "cold lookup afterwards, 99 %, ms",
        "new files per second", "dump: processor, s", "all servers crash: compared after, s"]
WIDTH, HEIGHT, COLUMNS = 280, 190, 3
DECADES = 2  # on each chart's vertical axis, so that slopes can be compared


def figures_of(row: str) -> dict[str, str]:
    line = next(line for line in (HERE.parent / "results.md").read_text().splitlines() if line.startswith(f"| {row} |"))
    return {size: cell.strip(" *") for size, cell in zip(SIZES, line.split("|")[2:]) if cell.strip()}


def chart(row: str) -> list[str]:
    figures = figures_of(row)
    heights = [math.log10(float(figure)) for figure in figures.values()]
    middle = (min(heights) + max(heights)) / 2
    places = {size: 40 + 135 * math.log10(files / 10**6) for size, files in SIZES.items()}
    points = [(places[size], 95 - 120 * (height - middle) / DECADES) for size, height in zip(figures, heights)]
    line = " ".join(f"{x:.0f},{y:.0f}" for x, y in points)
    parts = [f'<text x="140" y="18" font-weight="bold">{escape(row)}</text>',
             '<path d="M20 160H260" stroke="#999"/>',
             f'<polyline points="{line}" fill="none" stroke="#2563eb" stroke-width="2"/>']
    parts += [f'<text x="{x:.0f}" y="176">{size}</text>' for size, x in places.items()]
    for (x, y), figure in zip(points, figures.values()):
        parts.append(f'<circle cx="{x:.0f}" cy="{y:.0f}" r="3" fill="#2563eb"/>')
        parts.append(f'<text x="{x:.0f}" y="{y - 8:.0f}">{figure}</text>')
    return parts


def main() -> None:
    size = f'width="{WIDTH * COLUMNS}" height="{HEIGHT * math.ceil(len(ROWS) / COLUMNS)}"'
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12" text-anchor="middle">',
             f'<rect {size} fill="white"/>']
    for number, row in enumerate(ROWS):
        parts += [f'<g transform="translate({number % COLUMNS * WIDTH} {number // COLUMNS * HEIGHT})">', *chart(row), "</g>"]
    (HERE / "curves.svg").write_text("\n".join([*parts, "</svg>", ""]))


if __name__ == "__main__":
    main()
