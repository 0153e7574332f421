"""A result of `tools/bench --pressure`, with its goal."""

import dataclasses


@dataclasses.dataclass
class Row:
    what: str
    value: float
    unit: str
    goal: str
