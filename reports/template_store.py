"""Never imported. The file for its bytecode holds the compiled templates (compiled_templates.py)."""
