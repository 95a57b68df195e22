"""Works out the cluster around the application: its nodes, classes and volumes, given or assumed.

Within the engine, it may import `inputs` and `support`.
"""
