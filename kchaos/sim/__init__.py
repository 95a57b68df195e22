"""The deterministic simulated world: virtual time, network, disks and clocks. May import `kchaos.runtime` and below."""
