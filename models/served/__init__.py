"""What a cluster has only when it is served to real clients: Events, complete statuses, more controllers, real time."""
