"""The oracles for a controller under test. They know no operator: they compare its runs with those without faults."""
