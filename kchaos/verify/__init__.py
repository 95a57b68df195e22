"""`kchaos verify`: plays a scenario on a real cluster, beside its prediction (docs/adr/0028-verify.md).

case → stage (a copy, or in place) → forecast → plan → session, which writes only through the journal → result.
"""
