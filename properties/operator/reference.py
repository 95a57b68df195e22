"""What the runs without faults have in common."""

from __future__ import annotations

from collections.abc import Sequence

from kchaos.history.operator.trace import State, Trace


def _counts(state: State) -> dict[str, int]:
    return {table: len(objects) for table, objects in state.items() if objects}


class Reference:
    """The runs without faults."""

    def __init__(self, traces: Sequence[Trace]) -> None:
        self.left_out: tuple[str, ...] = ()
        self._counts = {(index, str(sorted(_counts(stage.state).items()))) for one in traces for index, stage in enumerate(one.stages)}

    def matches(self, operation: int, state: State) -> bool:
        """Return whether a state is right after an operation."""
        return (operation, str(sorted(_counts(state).items()))) in self._counts
