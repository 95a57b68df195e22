"""Laws that the answers of `kchaos run` obey, for drawn applications and for the outage samples."""
