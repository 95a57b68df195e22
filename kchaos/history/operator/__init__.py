"""What is done to a controller under test, and the record of what it did."""
