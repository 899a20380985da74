"""`python -m benchmarks.publish RUN.json...`: merge saved runs into the published results, and write their tables and
plots into the documents.
"""

import argparse
from collections.abc import Sequence
from pathlib import Path

from benchmarks import results, tables
from benchmarks.comparison.workloads import PUBLISHED
from benchmarks.plot import latency_plot
from benchmarks.report import load

ROOT = Path(__file__).resolve().parents[1]


def publish(run_paths: Sequence[Path], root: Path) -> list[Path]:
    """Replace the published results that the runs measured. Return the files written.

    Raises ValueError, before it writes anything, if a run has nothing to publish or only a part of the comparison, or
    if a document lacks its markers.
    """
    store = root / "benchmarks" / "published.jsonl"
    page, readme = root / "docs" / "benchmarks.md", root / "README.md"
    reference = root / "docs" / "reference" / "benchmark-results.md"
    merged, texts = results.parse(store), {}
    for path in run_paths:
        measured = _read_run(path)
        merged = results.merge(merged, measured)
        if any("tails" in result.facts for result in measured):
            texts[page.with_name("tails.svg")] = path.with_name("tails.svg").read_text()
    texts[store] = results.serialize(merged)
    compared = [result for result in merged if "workload" in result.facts]
    bad_day = [result for result in merged if "bad_day" in result.facts]
    grown = [result for result in merged if "growth" in result.facts]

    def fill(path: Path, name: str, content: str) -> None:
        begin, end = f"<!-- begin generated: {name} -->\n", f"<!-- end generated: {name} -->"
        before, _, rest = (texts.get(path) or path.read_text()).partition(begin)
        _, found, after = rest.partition(end)
        if not found:
            raise ValueError(f"{path} has no place for the {name}: add the lines {begin.strip()} and {end}")
        texts[path] = f"{before}{begin}{content}\n{end}{after}"

    if compared:
        texts[page.with_name("latency.svg")] = latency_plot(compared)
        image = "\n\n![Latency by percentile at fixed rates](latency.svg)"
        fill(page, "comparison", tables.medians(compared) + image)
        fill(reference, "comparison", tables.comparison(compared))
    if compared or bad_day:
        fill(readme, "comparison", tables.summary(compared + bad_day))
    if bad_day:
        fill(page, "bad day", tables.bad_day(bad_day))
    if grown:
        fill(reference, "growth", tables.growth(grown))
    if on_page := [result for result in merged if result not in grown]:
        fill(page, "conditions", tables.conditions(on_page))
    for result in merged:
        if "tails" in result.facts:
            fill(page, "tails", tables.tails(result) + "\n\n![The worst latency of each second](tails.svg)")
    for path, text in texts.items():
        path.write_text(text)
    return list(texts)


def _read_run(path: Path) -> list[results.Result]:
    try:
        measured = results.summarize(*load(path))
    except (KeyError, TypeError, ValueError) as error:
        raise ValueError(f"{path} is not the --output of this version of make bench: {error!r}") from error
    if not measured:
        raise ValueError(
            f"{path} has no results to publish: run the comparison, bad_day, tails or growth cells"
        )
    compared = {
        (each.facts["workload"], each.facts["brokers"]) for each in measured if "workload" in each.facts
    }
    for brokers in {size for _, size in compared}:
        if missing := [name for name in PUBLISHED if (name, brokers) not in compared]:
            raise ValueError(
                f"{path} would replace a whole table, but lacks {', '.join(missing)}: "
                f"run make bench with --cells published --brokers {brokers}"
            )
    return measured


def main() -> None:
    """Exit 1 if the run cannot be published."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.publish", description=__doc__)
    parser.add_argument(
        "runs", type=Path, nargs="*", help="the --output of make bench; a later run overrides an earlier"
    )
    try:
        written = publish(parser.parse_args().runs, ROOT)
    except (OSError, ValueError) as error:
        parser.exit(1, f"cannot publish: {error}\n")
    parser.exit(0, "".join(f"wrote {path.relative_to(ROOT)}\n" for path in written))


if __name__ == "__main__":
    main()
