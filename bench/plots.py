"""Draws the plots of the main results."""
from matplotlib import rc_context
from matplotlib.figure import Figure

OURS, OTHERS = "#1565c0", "#a3abb3"
# (benchmark, key of its plotted values, title, unit, decimal places)
PANELS = [
    ("forward", "gbit", "VPN throughput", "Gbit/s, higher is better", 2),
    ("forward", "equal_rtt", "VPN RTT at equal throughput", "ms, lower is better", 1),
    ("links", "100/20/5", "5% loss, 100 ms RTT", "Mbit/s of 20, higher is better\nlink repair already active", 1),
    ("messaging", "64", "64-byte messages", "thousands per second, higher is better", 0),
    ("messaging", "64k", "64 KiB messages", "MB/s, higher is better", 0),
    ("messaging", "request-2", "Request and reply on two cores", "µs, lower is better", 0),
]


def draw_summary(results, caption, path):
    figure = Figure(figsize=(11, 5.2), layout="constrained")
    figure.get_layout_engine().set(hspace=0.12, w_pad=0.12, h_pad=0.06)
    for axes, (benchmark, key, title, unit, digits) in zip(figure.subplots(2, 3).flat, PANELS):
        values = results[benchmark]["plotted"][key]
        bars = axes.barh(list(values), list(values.values()), height=0.65,
                         color=[OURS if name.startswith("Ginnel") else OTHERS for name in values])
        axes.bar_label(bars, [f"{value:,.{digits}f}" for value in values.values()], padding=3)
        axes.set_title(title, loc="left", fontsize=10, fontweight="bold")
        axes.set_xlabel(unit, loc="left", fontsize=9, color="dimgray")
        axes.set(xticks=[], xlim=(0, 1.25 * max(values.values())))
        axes.tick_params(length=0)
        axes.invert_yaxis()
        axes.spines[["top", "right", "bottom"]].set_visible(False)
    figure.supxlabel(caption, fontsize=9, color="dimgray")
    save_svg(figure, path)


def draw_fleet(panels, path):
    """`panels` maps a title to lines, and each line's name to its (nodes, value) points."""
    figure = Figure(figsize=(11, 5.2), layout="constrained")
    styles = {"Ginnel": (OURS, "o"), "Ginnel, three hubs": (OURS, "^"), "Nebula": (OTHERS, "s")}
    legend = {}
    for axes, (title, lines) in zip(figure.subplots(2, 4).flat, panels.items()):
        for name, points in lines.items():
            legend[name], = axes.plot(*zip(*points), color=styles[name][0], marker=styles[name][1])
        axes.set_title(title, loc="left", fontsize=10, fontweight="bold")
        axes.set(xscale="log", xlabel="nodes", ylim=(0, 1.1 * axes.get_ylim()[1]))
        axes.spines[["top", "right"]].set_visible(False)
    figure.axes[0].legend(legend.values(), legend.keys(), frameon=False, fontsize=9)
    save_svg(figure, path)


def save_svg(figure, path):
    # A fixed salt and no date make the file reproducible.
    with rc_context({"svg.hashsalt": "ginnel"}):
        figure.savefig(path, metadata={"Date": None})
