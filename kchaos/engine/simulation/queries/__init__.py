"""What a test can ask a running cluster, one module for each layer. No query changes the run."""
