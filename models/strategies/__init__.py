"""What each kind does differently when it is served: defaults, reset fields, validation and conversion."""
