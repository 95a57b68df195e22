"""Groups violations into findings, orders them and shrinks their scenarios.

Of the engine it may import `campaign`, `lint` and whatever those may import.
"""
