"""etcd's files on disk, and what etcd does with them when it starts. Only `directory` does I/O.

Formats: `wire`, `crc`, `frames`, `messages`, `bolt`. `scan` reduces a segment to `events`, `recovery` replays those
by the rules in `versions`, `checks` lists the damage, `remedy` finds what helps, and `diagnosis` joins them into a
`result`.
"""
