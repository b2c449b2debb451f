"""What repair should reach, against the results of run.py and fair.py."""
import statistics

from worlds import Row

OURS = ("TUN", "stream", "send")
PAYLOAD = 0.962  # of a packet of plain KCP


def median(results, key):
    values = [result[key] for result in results if result.get(key) is not None]
    return statistics.median(values) if values else None


def line(target, link, values, holds, digits=2):
    """`values`: {who: number}. Those that miss the target are bold."""
    good = [holds(round(value, digits)) for value in values.values()]
    texts = [f"{who} {value:.{digits}f}" for who, value in values.items()]
    return [target, link, ", ".join(t if ok else f"**{t}**" for t, ok in zip(texts, good)),
            "yes" if all(good) else "partly" if any(good) else "no"]


def of_row(row, found):
    """(order, line) for each target that this link has."""
    def ours(key, factor=1, less=0):
        medians = {who: median(found.get(f"ginnel {who}", []), key) for who in OURS}
        return {who: m * factor - less for who, m in medians.items() if m is not None}

    def least(what, values, bound, digits=2):
        return line(f"{what}: at least {bound:g}", row.name, values, lambda v: v >= bound, digits)

    def most(what, values, bound, digits=2):
        return line(f"{what}: at most {bound:g}", row.name, values, lambda v: v <= bound, digits)

    if row.name in ("satellite", "policer"):
        rate, key, loss = (36, "lost", 2) if row.name == "satellite" else (17, "policed", 1)
        yield 4, least("Mbit/s", ours("mbit"), rate, 1)
        yield 4, most("loss, %", ours(key, 100), loss, 1)
    if "/" not in row.name:
        return
    kept, is_mild = 1 - row.loss / 100, row.loss <= 5
    if row.loss:
        yield 1, least("goodput over the limit", ours("mbit", 1 / (row.rate * kept * PAYLOAD)),
                       0.9 if is_mild else 0.85)
    else:
        yield 1, least("goodput over the rate", ours("mbit", 1 / row.rate), 0.9)
    if is_mild:
        yield 2, least("goodput over bbr's", ours("mbit", 1 / median(found["TCP bbr"], "mbit")),
                       0.93 if row.loss else 0.95)
    yield 3, most("bytes beyond the floor", ours("wire_per_payload", less=1 / PAYLOAD / kept), 0.1)
    yield 5, most("p99 of messages, ms", ours("alone_p99"),
                  row.rtt + 35 if is_mild else row.rtt * 1.3, 0)
    yield 6, most("the same beside bulk", ours("beside_p99"), row.rtt + 45, 0)


def targets(document):
    found = [pair for name, row in document["rows"].items()
             for pair in of_row(Row(name), row["carriers"])]
    lines = [text for _, text in sorted(found, key=lambda pair: pair[0])]
    for link, pairs in document.get("fair", {}).items():
        ours = {f"beside {p['beside']}": p for p in pairs if p["who"].startswith("ginnel")}
        lines.append(line("a stream's share: 0.4 to 0.6", link,
                          {who: p["share"] for who, p in ours.items() if p["beside"] != "nobody"},
                          lambda v: 0.4 <= v <= 0.6))
        steady = {p["beside"]: p["queue_drops"] for p in pairs if p["who"].startswith("UDP")}
        lines.append(line("queue drops of all flows, %: at most 0.1", link,
                          {who: p["queue_drops"] * 100 for who, p in ours.items()}, lambda v: v <= 0.1))
        lines.append(["the same with steady UDP in our place", link,
                      ", ".join(f"beside {who} {drops * 100:.2f}" for who, drops in steady.items()), ""])
    return lines
