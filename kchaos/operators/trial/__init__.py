"""One run of a controller: its processes, the operations, the faults, and waiting until it settles."""
