"""Renders results for the terminal and as HTML, Markdown, JUnit, SARIF and JSON."""

if __name__ != "kchaos.reports":
    raise ImportError(
        "import kchaos.reports, not reports: the same module under two names would be two different modules"
    )
