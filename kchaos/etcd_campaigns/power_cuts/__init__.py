"""`kchaos etcd crash`: starts members on the disk states that a power cut may leave."""
