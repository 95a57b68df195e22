"""The security state machine: random requests to the served API, each answer held against an independent evaluator.

``moves`` choose actions, ``target`` carries them out, ``evaluator`` says what must happen, and ``walk`` compares.
"""
