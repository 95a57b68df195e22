"""A pool on a Dask cluster. Callers need only `connection`, which works without the extra `dask`.

It knows jobs and users' code, and nothing of what the jobs do.
"""
