"""Field management: managedFields and server-side apply."""
