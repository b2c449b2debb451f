"""A page of the docs, a section of it between the markers of its benchmark."""
import os

PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../docs/benchmarks.md")


def write_section(begin, end, title, text, page=PAGE):
    """Puts `text` in the place of what is between the markers, or with `title` at the page's end."""
    with open(page, encoding="utf-8") as file:
        old = file.read()
    section = f"{begin}\n{text}\n{end}"
    if begin in old:
        head, _, rest = old.partition(begin)
        new = head + section + rest.partition(end)[2]
    else:
        new = f"{old.rstrip()}\n\n{title}\n\n{section}\n"
    with open(page, "w", encoding="utf-8") as file:
        file.write(new)
