"""The Runtime on plain asyncio, in real time. It imports nothing of the simulation."""
