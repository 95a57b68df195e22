"""The result of `kchaos operator` as text, HTML, JUnit and a pytest file."""
